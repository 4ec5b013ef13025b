import assert from 'node:assert';

import {
  containerOfSpec,
  create,
  Deployments,
  Mount_Type,
  NAMESPACE_LABEL,
  ServiceSpecSchema,
  type Service,
} from '../../../src/api/index.js';
import { errorText, NEVER } from '../../../src/base/index.js';
import { DATA_LABEL } from '../../../src/features/data/model/index.js';
import { createClient } from '../../../src/rpc/index.js';
import { CONTROL_SOCKET } from '../../../src/sim/machine.js';
import { lossIds } from '../../../src/specs/losses.js';
import { isStopped } from '../../../src/specs/stops.js';
import { by } from '../../../src/store/index.js';
import { RestoreSwarm } from '../backups/restore-swarm.js';

/** The snapshots that the repository keeps. */
const SNAPSHOTS_MAX = 8;

/**
 * A stack whose service `web` logs in to PostgreSQL. The swarm and its commands are real. The password in the
 * database's files is a model: it follows the snapshots that the leader's jobs store and restore.
 */
export class PasswordSwarm {
  /** What the database accepts. */
  inData = 'first';
  /** The stored variable, from which a deployment takes it. */
  stored = 'first';
  #beforeRestore = '';
  #backups = 0;
  readonly #inFiles = new Map<string, string>();

  private constructor(readonly swarm: RestoreSwarm) {}

  static async start(): Promise<PasswordSwarm> {
    const swarm = new RestoreSwarm(1);
    const self = new PasswordSwarm(swarm);
    swarm.snapshots = [];
    swarm.fill = { runMs: 500 };
    await swarm.cluster.wait(swarm.cluster.addManager().life?.node.ready ?? Promise.resolve());
    await self.store('first');
    await self.deploy();
    await swarm.succeed('secret create keys --file /restic.env');
    await swarm.succeed('data backup shop_pg --secret keys --schedule @yearly --test-schedule off');
    await self.backUp();
    return self;
  }

  get isLockedOut(): boolean {
    return this.#variable('web') !== `DATABASE_URL=${urlWith(this.inData)}`;
  }

  get isStopped(): boolean {
    return isStopped(this.#service('db'));
  }

  async store(password: string): Promise<string> {
    this.stored = password;
    return (await this.swarm.succeed(`stack env set shop DB_PASSWORD=${password}`)).err;
  }

  /** Returns the warnings of the plan, or the refusal. */
  async deploy(names: readonly ('db' | 'web')[] = ['db', 'web'], acceptsLosses = false): Promise<string> {
    const { cluster } = this.swarm;
    const client = createClient(Deployments, cluster.network.host(cluster.manager.host).dialSocket(CONTROL_SOCKET));
    const items = names.map((name) => ({ object: { case: 'service', value: specOf(name, this.stored) } }) as const);
    const request = { stack: 'shop', declared: { items } };
    const { steps } = await cluster.wait(client.planStack(ReadableStream.from([request]), { signal: NEVER }));
    const lose = acceptsLosses ? lossIds(steps.flatMap(({ losses }) => losses)) : [];
    const order = { id: `order${cluster.store.version}`, lose };
    const deployed = client.deployStack(ReadableStream.from([{ ...request, order }]), { signal: NEVER });
    const refusal = await cluster.wait(deployed.then(() => undefined, errorText));
    if (refusal !== undefined) return refusal;
    await this.swarm.succeed('stack follow shop');
    return steps.flatMap(({ risks }) => risks.map((risk) => `warning: ${risk}\n`)).join('');
  }

  /** As the backup's script: only a running database gets a dump, and is asked whether it accepts its password. */
  async backUp(): Promise<string> {
    const { swarm } = this;
    await swarm.succeed('data backup shop_pg');
    const env = containerOfSpec(swarm.jobs.at(-1)?.spec)?.env ?? [];
    const fingerprint = env.flatMap((entry) => /^BACKUP_FINGERPRINT=(.*)/.exec(entry)?.[1] ?? []);
    const isRejected = !this.isStopped && this.#variable('db') !== `POSTGRES_PASSWORD=${this.inData}`;
    const number = String(++this.#backups).padStart(4, '0');
    const common = { key: 'pg', time: new Date(swarm.cluster.clock.nowMs()).toISOString() };
    const tags = [...fingerprint.map((one) => `fingerprint:${one}`), ...(isRejected ? ['other-passwords'] : [])];
    swarm.snapshots.push({ ...common, id: `f${number}`, tags: [`run:${number}`, ...tags] });
    this.#inFiles.set(`f${number}`, this.inData);
    if (!this.isStopped)
      swarm.snapshots.push({ ...common, id: `d${number}`, tags: [`run:${number}`, 'dump:postgres'] });
    swarm.snapshots = swarm.snapshots.slice(-SNAPSHOTS_MAX);
    return '';
  }

  /** Returns what the command has printed before its question. */
  async restore(flags = ''): Promise<string> {
    const { swarm } = this;
    const known = swarm.jobs.length;
    const { said, code } = await this.#ask(`data restore shop_pg ${flags}`.trim());
    if (code !== 0) return said;
    const jobs = swarm.jobs.slice(known).map(({ spec }) => containerOfSpec(spec)?.args ?? []);
    const [, id] = jobs.find(([action]) => action === 'restore' || action === 'load') ?? [];
    const ofDump = this.#variable('db').replace('POSTGRES_PASSWORD=', '');
    const restored = id === undefined ? this.#beforeRestore : (this.#inFiles.get(id) ?? ofDump);
    this.#beforeRestore = this.inData;
    this.inData = restored;
    return said;
  }

  /** Runs a command that asks at a terminal if it has a warning. Returns what it has printed before that question. */
  async run(command: string): Promise<string> {
    return (await this.#ask(command)).said;
  }

  async #ask(command: string): Promise<{ readonly said: string; readonly code: number }> {
    const { code, err } = await this.swarm.run(command, 'y');
    return { code, said: err.slice(0, Math.max(0, err.indexOf('[y/N]'))) };
  }

  #service(name: string): Service {
    const [service] = this.swarm.cluster.view((tx) => tx.find('service', by.name(`shop_${name}`)));
    assert(service !== undefined);
    return service;
  }

  #variable(name: string): string {
    return containerOfSpec(this.#service(name).spec?.task)?.env[0] ?? '';
  }
}

function urlWith(password: string): string {
  return `postgres://shop:${password}@db/shop`;
}

function specOf(name: 'db' | 'web', password: string) {
  const mounts = [{ type: Mount_Type.VOLUME, source: 'shop_pg', target: '/var/lib/postgresql/data' }];
  const db = { image: 'postgres:17', env: [`POSTGRES_PASSWORD=${password}`], mounts };
  const web = { image: 'web:1', env: [`DATABASE_URL=${urlWith(password)}`] };
  const labels = { [NAMESPACE_LABEL]: 'shop', ...(name === 'db' && { [DATA_LABEL]: 'stay' }) };
  return create(ServiceSpecSchema, {
    annotations: { name: `shop_${name}`, labels },
    mode: { case: 'replicated', value: { replicas: 1n } },
    task: { runtime: { case: 'container', value: name === 'db' ? db : web } },
  });
}
