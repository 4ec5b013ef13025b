import { mkdir, writeFile } from 'node:fs/promises';
import { dirname } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';

import { expect } from 'vitest';

import { eventually } from '../networks/probes.js';
import { HEAVY } from '../runner/time-limits.js';
import { visit } from '../proxy/visitors.js';

const PAUSE_MS = 300;

const COMPOSE = `
x-app: &app
  build: app
  environment: { PGHOST: db, PGUSER: postgres, PGPASSWORD: secret }
services:
  db:
    image: postgres:17
    container_name: the-db
    restart: always
    environment: { POSTGRES_PASSWORD: secret }
    volumes: [pg:/var/lib/postgresql/data]
    healthcheck: { test: pg_isready --host 127.0.0.1, interval: 1s, timeout: 30s, retries: 120 }
  migrate:
    <<: *app
    command: [sh, /app/migrate]
    depends_on: { db: { condition: service_healthy } }
  web:
    <<: *app
    restart: always
    volumes: [./uploads:/uploads, /attachments]
    depends_on: { migrate: { condition: service_completed_successfully }, db: { condition: service_healthy } }
  nginx:
    image: nginx
    restart: always
    command: [nginx, -e, stderr, -c, /nginx.conf, -g, daemon off;]
    ports: ['80:80']
    volumes: [./nginx.conf:/nginx.conf:ro, ./keys:/www/keys:ro]
    networks: [default, edge]
    depends_on: [web]
volumes: { pg: }
networks: { edge: { external: true } }
`;

const NGINX_CONF = `user root; pid /tmp/pid; events {}
http {
  access_log off;
  ${['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map((kind) => `${kind}_temp_path /tmp;`).join(' ')}
  server {
    resolver 127.0.0.11 ipv6=off valid=1s;
    proxy_connect_timeout 3s;
    location /keys { root /www; }
    location /blog { set $blog blog; proxy_pass http://$blog/; }
    location / { proxy_pass http://web:8080; }
  }
}`;

/** The second file of production, whose nginx finds the application under the name of its container. */
const PRODUCTION = `
services:
  nginx:
    read_only: true
    tmpfs: [/tmp]
    extra_hosts: ['billing.internal:192.0.2.7']
    volumes: [./nginx.prod.conf:/nginx.conf:ro]
`;

/** A POST writes a row and two files. A GET lists all of them. */
const PAGE = `#!/bin/sh
if [ "$REQUEST_METHOD" = POST ]; then
  n=$(head -c "$CONTENT_LENGTH")
  psql -qc "INSERT INTO orders VALUES ($n)" && echo "upload-$n" >/uploads/$n && echo "attachment-$n" >/attachments/$n && page=stored
else
  page=$(psql -Atc "SELECT 'row-' || n FROM orders"; cat /uploads/* /attachments/*)
fi
printf 'Content-Type: text/plain\\r\\n\\r\\n%s' "$page"
`;

/** PostgreSQL, a migration, uploads in a folder, an anonymous volume, and nginx, which reaches another project. */
export const LIVE_PROJECT = {
  'compose.yaml': COMPOSE,
  'compose.prod.yaml': PRODUCTION,
  'nginx.conf': NGINX_CONF,
  'nginx.prod.conf': NGINX_CONF.replace('//web:', '//app-web-1:'),
  'app/Dockerfile': 'FROM postgres:17\nUSER root\nCOPY . /app\nSTOPSIGNAL SIGTERM\nCMD ["sh", "/app/serve"]\n',
  'app/serve': 'trap exit TERM; busybox httpd -f -p 8080 -h /app & wait',
  'app/migrate': 'psql -c "CREATE TABLE IF NOT EXISTS orders (n int)"',
  'app/cgi-bin/index.cgi': PAGE,
};

export const NEIGHBOUR = {
  'compose.yaml': `
services:
  blog:
    image: busybox
    restart: always
    command: [sh, -c, 'printf blog >/index.html; trap exit TERM; httpd -f & wait']
    ports: ['8081:80']
    networks: [default, edge]
networks: { edge: { external: true } }
`,
};

export async function writeFiles(directory: string, files: Readonly<Record<string, string>>): Promise<void> {
  for (const [path, text] of Object.entries(files)) {
    await mkdir(dirname(`${directory}/${path}`), { recursive: true });
    await writeFile(`${directory}/${path}`, text, { mode: 0o755 });
  }
}

/** Writes numbered orders to {@link LIVE_PROJECT} until it is stopped. */
export class Customer {
  readonly acknowledged: number[] = [];
  readonly #done = new AbortController();
  readonly #writing: Promise<void>;

  constructor(private readonly url: string) {
    this.#writing = this.#write();
  }

  /** Waits until the application takes orders again, and then asks it for every order that it has acknowledged. */
  async checkOrders(): Promise<void> {
    const before = this.acknowledged.length;
    await eventually(async () => expect(this.acknowledged.length).toBeGreaterThan(before + 2), HEAVY);
    const expected = this.acknowledged.flatMap((n) => [`row-${n}`, `upload-${n}`, `attachment-${n}`]);
    const found = new Set((await visit(this.url)).split('\n'));
    expect(expected.filter((line) => !found.has(line))).toEqual([]);
  }

  stop(): Promise<void> {
    this.#done.abort();
    return this.#writing;
  }

  async #write(): Promise<void> {
    for (let n = 1; !this.#done.signal.aborted; n++) {
      if ((await visit(this.url, `${n}`)) === 'stored') this.acknowledged.push(n);
      await delay(PAUSE_MS);
    }
  }
}
