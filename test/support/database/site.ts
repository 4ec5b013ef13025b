import { symlink, writeFile } from 'node:fs/promises';

import { runCommand, words, type CommandResult } from '../docker-cli.js';
import type { Lab } from '../lab.js';
import type { TestNetwork } from '../network.js';
import { importPostgres } from '../postgres-image.js';
import { Program } from '../program.js';
import { NEWEST_CLI, NEWEST_PLUGINS } from '../requirements.js';
import { importRestic } from '../restic-image.js';
import { nodeIs } from '../swarm.js';
import { SWARMCTL } from '../swarmctl.js';
import { SWARMD } from '../swarmd.js';
import { Host } from '../traffic/host.js';
import { PASSWORD } from './writer.js';

const COMMAND_MS = 300_000;

/** Never within a test. */
const SCHEDULE = '0 0 29 2 *';

/** A server that needs some seconds to stop, and notes in its volume when it begins and ends. */
const SERVER = `echo "began $$HOSTNAME" >>/var/lib/postgresql/data/journal
/bin/start & server=$$!
trap 'sleep 3; kill -INT $$server; wait $$server; echo "ended $$HOSTNAME" >>/var/lib/postgresql/data/journal; exit' INT
wait`;

/** What the user has written into the Compose file. */
export interface Project {
  stack: string;
  service: string;
  /** Each stack has its own, so that only its volume can stand in the way of another. */
  port: number;
  version: number;
  volumes: { readonly pg: string; readonly dumps: string };
  /** The job beside the database: none, one that writes a dump, or one that loads it. */
  job?: 'dump' | 'load';
}

/** A manager and two workers with real engines, and a Compose project with PostgreSQL. */
export class Site {
  readonly project: Project = {
    stack: 's0',
    service: 'db',
    port: 5432,
    version: 1,
    volumes: { pg: 'pg', dumps: 'dumps' },
  };

  private constructor(
    readonly lab: Lab,
    readonly network: TestNetwork,
    readonly manager: Host,
    readonly workers: readonly Host[],
    readonly directory: string,
  ) {}

  static async start(lab: Lab): Promise<Site> {
    const network = await lab.network();
    const start = async (name: string): Promise<Host> => Host.start(lab, name, await network.namespace(), SWARMD);
    const [manager, ...workers] = await Promise.all([start('m1'), start('w1'), start('w2')]);
    const engines = workers.map(({ docker }) => docker);
    await Promise.all([
      importPostgres('postgres:17', lab.makeDirectory(), engines),
      importRestic(lab.makeDirectory(), engines),
    ]);
    const { address } = manager.namespace;
    await manager.docker.ok(words(`swarm init --advertise-addr ${address} --availability drain`));
    const token = await manager.docker.ok(words('swarm join-token --quiet worker'));
    for (const { docker, name } of workers) {
      await docker.ok(words(`swarm join --token ${token} ${address}:2377`));
      await nodeIs(manager.docker, name, 'Ready');
    }
    const directory = lab.makeDirectory('p');
    await symlink(NEWEST_CLI, `${directory}/docker`);
    await symlink(NEWEST_PLUGINS, `${directory}/cli-plugins`);
    return new Site(lab, network, manager, workers, directory);
  }

  get serviceName(): string {
    return `${this.project.stack}_${this.project.service}`;
  }

  /** Saves the project, and returns the arguments that deploy it. */
  async deployment(flags = ''): Promise<string> {
    const path = `${this.directory}/compose.yaml`;
    await writeFile(path, JSON.stringify(composeFile(this.project)));
    return `stack deploy ${this.project.stack} --file ${path} --yes ${flags}`;
  }

  tryCommand(line: string): Promise<CommandResult> {
    return runCommand(SWARMCTL, words(line.trim()), { env: this.#environment(), timeoutMs: COMMAND_MS });
  }

  /** Runs a command of swarmctl that must succeed. */
  async command(line: string): Promise<string> {
    const { code, stdout, stderr } = await this.tryCommand(line);
    if (code !== 0) throw new Error(`swarmctl ${line}: exit code ${code}\n${stdout}${stderr}`);
    return stdout;
  }

  background(line: string): Program {
    const program = new Program({ name: line, command: SWARMCTL, args: words(line.trim()), env: this.#environment() });
    this.lab.keepKilled(program).start();
    return program;
  }

  /** The worker that has the database's volume, and the other one. */
  async homeAndOther(): Promise<readonly [Host, Host]> {
    const listed = JSON.parse(await this.command('data ls --json')) as readonly { name: string; hostname: string }[];
    const home = listed.find(({ name }) => name === this.project.volumes.pg)?.hostname;
    return (this.workers[0]?.name === home ? this.workers : this.workers.toReversed()) as [Host, Host];
  }

  #environment(): Record<string, string> {
    const { socketPath, controlSocket } = this.manager.swarmd;
    const PATH = `${this.directory}:${process.env['PATH']}`;
    return { PATH, DOCKER_CONFIG: this.directory, DOCKER_HOST: `unix://${socketPath}`, SWARM_SOCKET: controlSocket };
  }
}

function composeFile({ service, port, version, volumes, job }: Project): object {
  const database = {
    image: 'postgres:17',
    command: ['sh', '-c', SERVER],
    environment: { POSTGRES_PASSWORD: PASSWORD, PGDATA: '/var/lib/postgresql/data/files', VERSION: `${version}` },
    ports: [`${port}:5432`],
    volumes: ['pg:/var/lib/postgresql/data'],
    healthcheck: { test: 'pg_isready --host 127.0.0.1', interval: '2s', retries: 60, timeout: '30s' },
    deploy: { update_config: { monitor: '1s' }, restart_policy: { delay: '1s' } },
  };
  const client = {
    image: 'postgres:17',
    user: 'root',
    environment: { PGHOST: service, PGUSER: 'postgres', PGPASSWORD: PASSWORD },
    volumes: ['dumps:/dumps'],
  };
  const jobs = {
    dump: {
      ...client,
      command: 'pg_dump --format custom --compress 0 --file /dumps/all',
      deploy: { replicas: 0, labels: { 'com.swarmkit.cron': SCHEDULE } },
    },
    load: {
      ...client,
      command: 'pg_restore --dbname postgres --single-transaction /dumps/all',
      depends_on: { [service]: { condition: 'service_healthy' } },
      deploy: { mode: 'replicated-job' },
    },
  };
  return {
    services: { [service]: database, ...(job && { [job]: jobs[job] }) },
    volumes: {
      pg: { name: volumes.pg },
      dumps: { name: volumes.dumps, ...(job === 'dump' && { labels: { 'com.swarmkit.backup': SCHEDULE } }) },
    },
  };
}
