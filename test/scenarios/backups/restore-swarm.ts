import assert from 'node:assert';

import {
  containerOfSpec,
  create,
  Mount_Type,
  NAMESPACE_LABEL,
  Restores,
  ServiceSpecSchema,
  type ContainerSpec,
  type Restore,
  type Task,
} from '../../../src/api/index.js';
import { Code, errorText, NEVER, SwarmError } from '../../../src/base/index.js';
import { printedIds } from '../../../src/cli/swarmctl/losses.test-helper.js';
import { TestWorld } from '../../../src/cli/swarmctl/world.test-helper.js';
import { restores } from '../../../src/features/backups/manager/restore-records.js';
import { BACKUP_FAILURES, lineageOf } from '../../../src/features/backups/model/index.js';
import { scratchIn } from '../../../src/features/backups/model/pipe.js';
import { DATA_LABEL, dataRecord, localVolumesOf } from '../../../src/features/data/model/index.js';
import type { RpcChannel } from '../../../src/rpc/index.js';
import { SimCluster } from '../../../src/sim/cluster.js';
import type { SimScript } from '../../../src/sim/executor.js';
import { CONTROL_SOCKET, type SimMachine } from '../../../src/sim/machine.js';
import { isProxyTask } from '../../../src/specs/labels.js';
import { parseLossIds } from '../../../src/specs/losses.js';
import { by } from '../../../src/store/index.js';
import { withoutFaults } from '../bugs/faults.js';

/** A snapshot as the simulated repository lists it. Without a host, it is of the stack `shop` in this swarm. */
interface Stored {
  readonly id: string;
  readonly key: string;
  readonly stack?: string;
  readonly host?: string;
  readonly time?: string;
  readonly tags?: readonly string[];
}

interface Declared {
  readonly volumes: readonly string[];
  readonly labels?: Readonly<Record<string, string>>;
  readonly image?: string;
  /** Of its one volume. */
  readonly target?: string;
  readonly constraint?: string;
}

/** `shop_db` has the volume `pg`. `shop_web` has `uploads`, and `cache` without a backup. */
export const SHOP: Readonly<Record<string, Declared>> = {
  db: { volumes: ['pg'] },
  web: { volumes: ['uploads', 'cache'] },
};

/** The files that a snapshot gives a volume. */
export const filesOf = (id: string): string[] => ['a', 'b', 'c'].map((name) => `snapshot-${id}-${name}`);

/** Managers and three workers with the stack `shop`, whose volumes are on the first worker. Jobs follow scripts. */
export class RestoreSwarm {
  readonly cluster: SimCluster;
  snapshots: Stored[] = [
    { id: 'aa', key: 'pg' },
    { id: 'ab', key: 'pg', tags: ['dump:postgres'] },
    { id: 'ba', key: 'uploads' },
  ];
  fill: SimScript = { runMs: 3_000 };
  /** For the job that starts a service on the filled volumes. */
  start: SimScript = { runMs: 500 };
  service: SimScript = {};
  backupMs = 500;
  /** Whether the repository has one more snapshot, which restic cannot read. */
  hasUnreadable = false;
  /** The tasks of the backup program that nodes have been given. */
  readonly jobs: Task[] = [];
  /** Whether the commands find a leader without the Restores service. */
  isLeaderOlder = false;
  /** What each volume of a service held when its task started. */
  readonly starts: { readonly volume: string; readonly node: string; readonly files: readonly string[] }[] = [];
  /** For each load: by target, the source of each mount of its server, and then the files that it had at the start. */
  readonly loads: Record<string, readonly string[]>[] = [];

  constructor(seed: number) {
    this.cluster = new SimCluster({ seed, script: (task) => withoutFaults(() => this.#script(task)) });
  }

  static async start(managers = 1, services = SHOP, swarm = new RestoreSwarm(1)): Promise<RestoreSwarm> {
    const { cluster } = swarm;
    const ready = (machine: SimMachine) => cluster.wait(machine.life?.node.ready ?? Promise.resolve());
    await ready(cluster.addManager());
    for (let count = 1; count < managers; count++) await ready(cluster.addPeerManager());
    await ready(cluster.addWorker());
    await swarm.deploy(services);
    await swarm.succeed('secret create keys --file /restic.env');
    for (const volume of ['shop_pg', 'shop_uploads']) {
      await swarm.succeed(`data backup ${volume} --secret keys --schedule @yearly`);
    }
    for (const machine of [cluster.addWorker(), cluster.addWorker()]) await ready(machine);
    await cluster.step(2_000);
    return swarm;
  }

  get home(): SimMachine {
    return this.cluster.workers[0] as SimMachine;
  }

  get spare(): SimMachine {
    return this.cluster.workers[1] as SimMachine;
  }

  get restore(): Restore | undefined {
    if (this.cluster.leader === undefined) return undefined;
    return this.cluster.view(restores).find(({ isReported }) => !isReported);
  }

  async deploy(services: Readonly<Record<string, Declared>>, stack = 'shop'): Promise<void> {
    for (const [name, { volumes, labels, image, target, constraint = 'node.role==worker' }] of Object.entries(
      services,
    )) {
      const targetOf = (key: string): string => (key === 'pg' ? '/var/lib/postgresql/data' : `/${key}`);
      const mounts = volumes.map((key) => ({
        type: Mount_Type.VOLUME,
        source: `${stack}_${key}`,
        target: target ?? targetOf(key),
      }));
      const stays = volumes.length > 0 && { [DATA_LABEL]: 'stay' };
      const spec = create(ServiceSpecSchema, {
        annotations: { name: `${stack}_${name}`, labels: { [NAMESPACE_LABEL]: stack, ...stays, ...labels } },
        mode: { case: 'replicated', value: { replicas: 1n } },
        task: {
          runtime: { case: 'container', value: { image: image ?? (name === 'db' ? 'postgres' : name), mounts } },
          placement: { constraints: [constraint] },
        },
      });
      await this.cluster.wait(this.cluster.control().createService({ spec }, { signal: NEVER }));
    }
    await this.cluster.step(3_000);
  }

  async change(name: string, edit: (container: ContainerSpec) => unknown): Promise<void> {
    const [service] = this.cluster.view((tx) => tx.find('service', by.name(name)));
    const spec = structuredClone(service?.spec);
    const container = containerOfSpec(spec?.task);
    assert(service !== undefined && container !== undefined);
    edit(container);
    const request = { serviceId: service.id, serviceVersion: service.meta?.version, spec };
    const update = (lose: string[]) => this.cluster.control().updateService({ ...request, lose }, { signal: NEVER });
    await this.cluster.wait(update([]).catch((error: unknown) => update(parseLossIds(printedIds(errorText(error))))));
    await this.cluster.step(20_000);
  }

  /** Starts a command at a manager. */
  begin(command: string, { at = this.cluster.manager, typed = [] as string[], input = '' } = {}) {
    const dial = (): RpcChannel => {
      const socket = this.cluster.network.host(at.host).dialSocket(CONTROL_SOCKET);
      const send = socket.unary.bind(socket);
      const unary: RpcChannel['unary'] = (...call) =>
        this.isLeaderOlder && call[0].parent === Restores
          ? Promise.reject(new SwarmError(Code.UNIMPLEMENTED, 'unknown service'))
          : send(...call);
      return Object.assign(socket, { unary });
    };
    const world = Object.assign(new TestWorld(), { connect: dial, clock: this.cluster.clock });
    world.terminal.files.set('/restic.env', 'RESTIC_PASSWORD=a');
    Object.assign(world.terminal, { input, typed, isInputTyped: typed.length > 0 });
    const running = world.run(command);
    return {
      terminal: world.terminal,
      end: (limitMs = 300_000) => this.cluster.wait(running, limitMs, command),
      interrupt: () => (world.interrupt.abort(), this.cluster.wait(running)),
    };
  }

  run(command: string, ...typed: string[]) {
    return this.begin(command, { typed }).end();
  }

  async succeed(command: string) {
    const outcome = await this.run(command);
    assert.equal(outcome.code, 0, `${command}: ${outcome.err}`);
    return outcome;
  }

  until(what: string, holds: () => boolean): Promise<void> {
    return this.cluster.until(holds, 200_000, what);
  }

  async lose(machine: SimMachine): Promise<void> {
    this.cluster.crash(machine, 'machine');
    await this.cluster.step(30_000);
  }

  machineOf(volume: string): SimMachine {
    const record = withoutFaults(() => this.cluster.view((tx) => dataRecord(tx, volume)));
    return this.cluster.machineOf(record?.nodeId ?? '') as SimMachine;
  }

  files(volume: string, machine = this.machineOf(volume)): readonly string[] {
    return [...(machine.executor.localVolumes.volumes.get(volume)?.files ?? [])];
  }

  /** The names of all volumes on all machines that a restore has made for itself. */
  extras(): readonly string[] {
    const all = [...this.cluster.machines.values()].flatMap(({ executor }) => [
      ...executor.localVolumes.volumes.keys(),
    ]);
    return all.filter((name) => name.includes('.swarmkit-')).map((name) => name.replace(/(old|restore)-.*/, '$1'));
  }

  /** What the last task that has started on the volume found there. */
  found(volume: string): readonly string[] | undefined {
    return this.starts.findLast((start) => start.volume === volume)?.files;
  }

  #script(task: Task): SimScript {
    if (isProxyTask(task.spec)) return {};
    const [action, id = ''] = containerOfSpec(task.spec)?.args ?? [];
    const volumes = localVolumesOf(task);
    const machine = () => this.cluster.machineOf(task.nodeId) as SimMachine;
    if (action !== undefined && !this.jobs.some((job) => job.id === task.id)) this.jobs.push(task);
    if (action === 'backup') return { runMs: this.backupMs };
    const files = () => machine().executor.localVolumes.volumes.get(volumes[0] ?? '')?.files ?? [];
    if (action === 'start') return { ...this.start, onExit: () => this.#writeInTrial(files()) };
    if (action === 'snapshots' && id === 'all' && this.hasUnreadable)
      return { runMs: 500, exitCode: BACKUP_FAILURES.unlisted.exitCode };
    if (action === 'snapshots') return { runMs: 500, logs: [this.#listing()] };
    if (action === undefined) {
      const seen = (volume: string) => ({ volume, node: machine().name, files: this.files(volume, machine()) });
      return { ...this.service, shutdownMs: 1_000, onStart: () => this.starts.push(...volumes.map(seen)) };
    }
    const stored = this.cluster.leader && this.cluster.view((tx) => tx.get('task', task.id));
    const mounts = containerOfSpec(scratchIn(stored?.spec))?.mounts;
    const seen = mounts?.map(({ source, target }) => [target, [source, ...this.files(source, machine())]] as const);
    if (seen !== undefined) this.loads.push(Object.fromEntries(seen));
    return { ...this.fill, onExit: (code) => void (code === 0 && files().splice(0, Infinity, ...filesOf(id))) };
  }

  /** A trial start changes restored files. Those of a loaded dump are the server's own, so they count as unchanged. */
  #writeInTrial(files: string[]): void {
    const snapshot = this.snapshots.find(({ id }) => files.includes(`snapshot-${id}-a`));
    const isDump = snapshot?.tags?.some((tag) => tag.startsWith('dump:')) === true;
    files.splice(0, Infinity, ...filesOf(snapshot?.id ?? ''), ...(isDump ? [] : ['written-by-the-trial']));
  }

  #listing(): string {
    const swarm = this.cluster.view(lineageOf).at(-1);
    return JSON.stringify(
      this.snapshots.map(({ id, key, stack = 'shop', host = `${stack}@${swarm}`, tags = [], time }, at) => ({
        id,
        time: time ?? `2026-01-0${at + 1}T03:00:00Z`,
        hostname: host,
        paths: [`/data/${key}`],
        tags: ['complete', `volume:${host.split('@')[0]}_${key}`, ...tags],
      })),
    );
  }
}
