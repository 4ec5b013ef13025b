import { execFileSync } from 'node:child_process';
import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';

import { words } from '../engines/docker-cli.js';
import type { Lab } from '../lab/lab.js';
import { startPebble } from '../proxy/pebble.js';
import { importPostgres } from '../images/postgres-image.js';
import { TRAEFIK_IMAGE } from '../proxy/proxy-lab.js';
import { HEAVY } from '../runner/time-limits.js';
import { waitFor } from '../lab/wait.js';
import { CERTIFICATE_DAYS } from './manager-certificate.js';
import { OUTSIDE_ADDRESS, STACKS_ADDRESS, STACKS_IMAGE, type StackHost } from './stored-stacks.js';

export const BACKUP = { 'com.swarmkit.backup': '0 3 * * *' };
export const BUSYBOX = { image: STACKS_IMAGE, stop_signal: 'SIGKILL' };

/** No service writes at its start, so whatever a test reads later comes from the recording. */
const BLOG = {
  services: {
    web: {
      ...BUSYBOX,
      command: words('httpd -f -h /site -p 8000'),
      user: '1000:1000',
      volumes: ['./site:/site', './app.ini:/app.ini', './conf:/conf:ro', './themes:/themes:ro'],
      deploy: { labels: { 'com.swarmkit.host': 'blog.example.test:8000,own.example.test:8000' } },
    },
    sidecar: { ...BUSYBOX, command: words('sleep 99999'), network_mode: 'service:web', volumes: ['./site:/site:ro'] },
    notes: { ...BUSYBOX, command: words('sleep 99999'), volumes: ['notes:/notes'] },
    redis: { image: 'redis:8', command: words('--appendonly yes --appendfsync always'), volumes: ['keys:/data'] },
  },
  volumes: {
    keys: { labels: BACKUP },
    notes: {
      labels: {
        ...BACKUP,
        'com.swarmkit.backup.dump': 'cat /notes/all',
        'com.swarmkit.backup.load': 'cat >/notes/all',
      },
    },
  },
  'x-swarmkit-folders': { './site': { labels: BACKUP } },
};

const LEDGER = {
  services: {
    db: {
      image: 'postgres:17',
      environment: { POSTGRES_PASSWORD: 'word' },
      volumes: ['rows:/var/lib/postgresql/data'],
    },
  },
  volumes: { rows: { labels: { ...BACKUP, 'com.swarmkit.backup.pause': 'off' } } },
};

/** `conf` is sent as configs. Its empty file makes `themes` a copy on the node. */
const FILES = {
  'compose.yaml': JSON.stringify(BLOG),
  'ledger.yaml': JSON.stringify(LEDGER),
  '.gitignore': 'posts.db\n',
  'app.ini': 'sent\n',
  'conf/web.conf': 'sent\n',
  'themes/dark.css': 'sent\n',
  'themes/empty.css': '',
  'site/index.html': 'first page\n',
  'site/options.ini': 'sent\n',
  'site/posts.db': 'sent\n',
};

/**
 * Adds the proxy, the swarm's repository, and the stack `blog`, which is deployed twice through a context. It has each
 * kind of folder, a group with a sidecar, an ordered certificate and the user's own, backups of files and of dumps,
 * and a finished restore.
 */
export async function makeBlog(lab: Lab, machine: StackHost): Promise<void> {
  const cwd = `${machine.directory}/blog`;
  writeCheckout(cwd, FILES);
  await machine.importBlogImages();
  await enableProxy(lab, machine);
  writeFileSync(`${cwd}/../restic.env`, `RESTIC_REPOSITORY=${machine.repository.url}\nRESTIC_PASSWORD=word\n`);
  await machine.inBlog('cluster backup --to ../restic.env --recovery-file ../recovery.env');

  await machine.inBlog('stack deploy blog --yes');
  await machine.shell('blog_web', 'cd /site && echo written | tee options.ini posts.db upload /app.ini');
  writeFileSync(`${cwd}/site/index.html`, 'second page\n');
  await machine.inBlog('stack deploy blog --yes');
  await waitFor('the ordered certificate', () => machine.page('blog.example.test', 'root.pem'), HEAVY);

  await machine.shell('blog_notes', 'echo dumped >/notes/all');
  await machine.shell('blog_redis', 'redis-cli set key dumped');
  for (const volume of ['folder.site', 'notes', 'keys']) await machine.inBlog(`data backup blog_${volume}`);
  await machine.shell('blog_redis', 'redis-cli set key replaced');
  await dumpLedger(lab, machine);
  // The leader keeps the record of a restore that no command has followed.
  await machine.inBlog('data restore blog_keys --yes --detach');
  const isRestored = async () => (await machine.shell('blog_redis', 'redis-cli get key')) === 'dumped';
  await waitFor('the restore', isRestored, HEAVY);
  await machine.inBlog('cluster backup');
}

export function writeCheckout(cwd: string, files: Readonly<Record<string, string>>): void {
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(`${cwd}/${path}`), { recursive: true });
    writeFileSync(`${cwd}/${path}`, text);
  }
  for (const command of ['init --quiet --template=', 'add .']) execFileSync('git', words(command), { cwd });
}

async function enableProxy(lab: Lab, machine: StackHost): Promise<void> {
  const pebble = await startPebble(lab, machine.directory, OUTSIDE_ADDRESS, STACKS_ADDRESS);
  await pebble.program.kill();
  await pebble.restart(CERTIFICATE_DAYS * 24 * 3_600);
  const ca = `--email ops@example.test --acme-directory ${pebble.directory} --acme-root ${pebble.serverRoot}`;
  await machine.inBlog(`proxy enable --image ${TRAEFIK_IMAGE} ${ca}`);
  const subject = '-subj /CN=own -addext subjectAltName=DNS:own.example.test';
  const request = `req -x509 -newkey rsa:2048 -nodes -days ${CERTIFICATE_DAYS} ${subject} -keyout own.key -out own.pem`;
  execFileSync('openssl', words(request), { cwd: machine.directory, stdio: 'pipe' });
  await machine.inBlog('certificate add --cert ../own.pem --key ../own.key');
}

/** Leaves only a dump of PostgreSQL. Its files are large, and no other major version could open them. */
async function dumpLedger(lab: Lab, machine: StackHost): Promise<void> {
  const { docker } = machine.host;
  await importPostgres('postgres:17', lab.makeDirectory(), [docker]);
  await machine.inBlog('stack deploy ledger --yes --file ledger.yaml');
  const insert = `psql -c "CREATE TABLE entries AS SELECT 'dumped' AS entry"`;
  await waitFor('a row', () => machine.shell('ledger_db', insert), HEAVY);
  await machine.inBlog('data backup ledger_rows');
  await machine.inBlog('stack rm ledger');
  await waitFor('the record to go', () => machine.inBlog('data forget ledger_rows'), HEAVY);
  await waitFor('the volume to go', () => docker.ok(words('volume rm ledger_rows')), HEAVY);
}
