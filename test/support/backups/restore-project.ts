import assert from 'node:assert';
import { createHash } from 'node:crypto';
import { readdirSync } from 'node:fs';
import { symlink, writeFile } from 'node:fs/promises';
import { setTimeout as delay } from 'node:timers/promises';

import { importDatabase } from '../images/database-images.js';
import { runCommand, words, type DockerCli } from '../engines/docker-cli.js';
import type { Lab } from '../lab/lab.js';
import { importPostgres } from '../images/postgres-image.js';
import { MARIADB, NEWEST_CLI, NEWEST_PLUGINS, REDIS } from '../runner/requirements.js';
import { importRestic } from '../images/restic-image.js';
import { SWARMCTL } from '../lab/swarmctl.js';
import type { Swarmd } from '../lab/swarmd.js';
import { waitFor } from '../lab/wait.js';

const PASSWORD = 'of-the-shop';
const WRITE_PERIOD_MS = 500;

/** A server that loses its power closes no connection. */
const ANSWER_MS = 15_000;
const RECOVERY = { timeoutMs: 180_000 };

/** Stores the body under the name in the query. Without one, it lists the files with their sums. */
const UPLOAD = `#!/bin/sh -e
cd /uploads
if [ -n "$QUERY_STRING" ]; then head -c "$CONTENT_LENGTH" >"$QUERY_STRING"; fi
printf 'Content-Type: text/plain\\r\\n\\r\\n'
[ -n "$QUERY_STRING" ] || md5sum *
`;

/** The tests reach a database through any node, wherever a restore has put it. */
export const ON_EVERY_NODE = { endpoint_mode: 'vip' };

interface Store {
  readonly service: object;
  /** Both throw unless the server has answered. */
  write(address: string, number: number): Promise<unknown>;
  read(address: string): Promise<readonly number[]>;
}

/** The services of the project. Each has the volume of its own name. */
const STORES = {
  pg: {
    service: {
      image: 'postgres:17',
      environment: { POSTGRES_PASSWORD: PASSWORD },
      ports: ['5432:5432'],
      deploy: ON_EVERY_NODE,
      volumes: ['pg:/var/lib/postgresql/data'],
    },
    write: (address, number) => psql(address, insert(number)),
    read: (address) => psql(address, 'SELECT n FROM numbers'),
  },
  maria: {
    service: {
      image: 'mariadb:11',
      environment: { MARIADB_ROOT_PASSWORD: 'of-root', MARIADB_PASSWORD: PASSWORD },
      ports: ['3306:3306'],
      deploy: ON_EVERY_NODE,
      volumes: ['maria:/var/lib/mysql'],
    },
    write: (address, number) => mariadb(address, insert(number)),
    read: (address) => mariadb(address, 'SELECT n FROM numbers'),
  },
  redis: {
    service: {
      image: 'redis:8',
      command: ['--appendonly', 'yes', '--requirepass', PASSWORD],
      ports: ['6379:6379'],
      deploy: ON_EVERY_NODE,
      volumes: ['redis:/data'],
    },
    write: (address, number) => redis(address, `sadd numbers ${number}`),
    read: (address) => redis(address, 'smembers numbers'),
  },
  uploads: {
    service: {
      image: 'busybox',
      command: ['sh', '-c', 'trap exit TERM; httpd -f -h /www & wait'],
      configs: [{ source: 'upload', target: '/www/cgi-bin/upload', mode: 0o555 }],
      ports: ['8080:80'],
      volumes: ['uploads:/uploads'],
    },
    write: (address, number) => upload(address, `?${number}`, contentOf(number)),
    read: async (address) =>
      [...(await upload(address, '')).matchAll(/^(\w+) +(\d+)$/gm)]
        .filter(
          ([, sum, name]) =>
            sum ===
            createHash('md5')
              .update(contentOf(Number(name)))
              .digest('hex'),
        )
        .map(([, , name]) => Number(name)),
  },
} satisfies Readonly<Record<string, Store>>;

export type StoreName = keyof typeof STORES;

/** The numbers of the rows, keys or files in each store. */
export type Numbers = Partial<Record<StoreName, readonly number[]>>;

/** A Compose project with PostgreSQL, MariaDB, Redis and uploaded files, whose volumes all have backups. */
export class RestoreProject {
  /** The path of the swarmctl that runs the commands. */
  client = SWARMCTL;

  private constructor(
    readonly directory: string,
    readonly stores: readonly StoreName[],
  ) {}

  /** Without a restic.env, the project uses the swarm's repository. */
  static async write(
    lab: Lab,
    resticEnv?: string,
    stores = Object.keys(STORES) as StoreName[],
  ): Promise<RestoreProject> {
    const file = {
      services: Object.fromEntries(stores.map((name) => [name, STORES[name].service])),
      volumes: Object.fromEntries(stores.map((name) => [name, { labels: { 'com.swarmkit.backup': '0 0 29 2 *' } }])),
      configs: { upload: { file: 'upload' } },
    };
    return RestoreProject.withFile(lab, file, resticEnv, stores);
  }

  /** A project with any other Compose file. */
  static async withFile(
    lab: Lab,
    file: object,
    resticEnv?: string,
    stores: readonly StoreName[] = [],
  ): Promise<RestoreProject> {
    const directory = lab.makeDirectory('p');
    await writeFile(`${directory}/compose.yaml`, JSON.stringify(file));
    await writeFile(`${directory}/upload`, UPLOAD);
    if (resticEnv !== undefined) await writeFile(`${directory}/restic.env`, resticEnv);
    await symlink(NEWEST_CLI, `${directory}/docker`);
    await symlink(NEWEST_PLUGINS, `${directory}/cli-plugins`);
    return new RestoreProject(directory, stores);
  }

  /** Gives engines the images of the services, and that of restic. */
  async importImages(lab: Lab, engines: readonly DockerCli[]): Promise<void> {
    await Promise.all([
      importRestic(lab.makeDirectory(), engines),
      this.stores.includes('pg') && importPostgres('postgres:17', lab.makeDirectory(), engines),
      this.stores.includes('maria') && importDatabase('mariadb:11', lab.makeDirectory(), engines),
      this.stores.includes('redis') && importDatabase('redis:8', lab.makeDirectory(), engines),
    ]);
  }

  /** Runs swarmctl in the project's directory, and returns all that it has printed. */
  async swarmctl({ socketPath, controlSocket }: Swarmd, command: string, wanted = 0): Promise<string> {
    const { directory: cwd } = this;
    const PATH = `${cwd}:${process.env['PATH']}`;
    const env = { PATH, DOCKER_CONFIG: cwd, DOCKER_HOST: `unix://${socketPath}`, SWARM_SOCKET: controlSocket };
    const { code, stdout, stderr } = await runCommand(this.client, words(command), { cwd, env, timeoutMs: 300_000 });
    assert.equal(code, wanted, `swarmctl ${command}: ${stderr}${stdout}`);
    return stderr + stdout;
  }

  async backUp(manager: Swarmd, stack: string): Promise<void> {
    for (const name of this.stores) await this.swarmctl(manager, `data backup ${stack}_${name}`);
  }
}

/** Writes numbered rows and files through the published ports of a node, and remembers what was acknowledged. */
export class NumberWriter implements AsyncDisposable {
  readonly #acknowledged = new Map<StoreName, number[]>();
  readonly #writing: Promise<unknown>;
  #isOver = false;

  /** @param address may be changed while it writes. */
  constructor(
    public address: string,
    private readonly stores: readonly StoreName[],
    first = 1,
  ) {
    this.#writing = Promise.all(stores.map((name) => this.#keepWriting(name, first)));
  }

  /** All that was acknowledged, once each store has taken some more. */
  async written(more = 5): Promise<Numbers> {
    for (const [name, numbers] of [...this.#acknowledged].map(([key, list]) => [key, list.length] as const)) {
      await waitFor(
        `${name} to take rows`,
        () => (this.#acknowledged.get(name)?.length ?? 0) >= numbers + more,
        RECOVERY,
      );
    }
    return structuredClone(Object.fromEntries(this.#acknowledged));
  }

  /** What the stores have now. */
  async read(): Promise<Numbers> {
    const read = (name: StoreName) => waitFor(`an answer of ${name}`, () => STORES[name].read(this.address), RECOVERY);
    return Object.fromEntries(await Promise.all(this.stores.map(async (name) => [name, await read(name)] as const)));
  }

  /** Those of the numbers that the stores lack, such as `pg 17`. */
  async missing(wanted: Numbers): Promise<readonly string[]> {
    const present = await this.read();
    return this.stores.flatMap((name) =>
      (wanted[name] ?? []).flatMap((number) => (present[name]?.includes(number) ? [] : `${name} ${number}`)),
    );
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isOver = true;
    await this.#writing;
  }

  async #keepWriting(name: StoreName, first: number): Promise<void> {
    const acknowledged: number[] = [];
    this.#acknowledged.set(name, acknowledged);
    for (let number = first; !this.#isOver; number++) {
      await STORES[name].write(this.address, number).then(
        () => acknowledged.push(number),
        () => undefined,
      );
      await delay(WRITE_PERIOD_MS);
    }
  }
}

function insert(number: number): string {
  return `CREATE TABLE IF NOT EXISTS numbers (n int PRIMARY KEY); INSERT INTO numbers VALUES (${number})`;
}

function contentOf(number: number): string {
  return `${number}\n`.repeat(5_000);
}

function psql(address: string, sql: string): Promise<readonly number[]> {
  return numbersFrom('psql', ['-XAtq', `postgres://postgres:${PASSWORD}@${address}`, '-c', sql]);
}

/** The client has libraries of its own. */
function mariadb(address: string, sql: string): Promise<readonly number[]> {
  const libraries = `${MARIADB}/usr/lib/${readdirSync(`${MARIADB}/usr/lib`).find((name) => name.endsWith('-linux-gnu'))}`;
  const loader = `${libraries}/${readdirSync(libraries).find((name) => name.startsWith('ld-linux'))}`;
  const flags = words(`--no-defaults --skip-ssl -N -h ${address} -u app -p${PASSWORD} app -e`);
  return numbersFrom(loader, ['--library-path', libraries, `${MARIADB}/usr/bin/mariadb`, ...flags, sql]);
}

function redis(address: string, command: string): Promise<readonly number[]> {
  return numbersFrom(`${REDIS}/redis-cli`, words(`-e -h ${address} -a ${PASSWORD} ${command}`));
}

async function numbersFrom(program: string, args: readonly string[]): Promise<readonly number[]> {
  const { code, stdout, stderr } = await runCommand(program, args, { timeoutMs: ANSWER_MS });
  assert.equal(code, 0, stderr);
  return (stdout.match(/\d+/g) ?? []).map(Number);
}

async function upload(address: string, query: string, body?: string): Promise<string> {
  const request = { ...(body && { method: 'POST', body }), signal: AbortSignal.timeout(ANSWER_MS) };
  const response = await fetch(`http://${address}:8080/cgi-bin/upload${query}`, request);
  assert(response.ok, response.statusText);
  return response.text();
}
