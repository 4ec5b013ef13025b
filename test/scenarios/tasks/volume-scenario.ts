import { create } from '@bufbuild/protobuf';

import {
  durationFromMs,
  Mount_Type,
  RestartPolicy_RestartCondition,
  ServiceSpecSchema,
  TaskState,
  taskState,
  VolumeAccessMode_Scope as Scope,
  VolumeAccessMode_Sharing as Sharing,
  VolumeSpec_VolumeAvailability as Availability,
  VolumeSpecSchema,
  type ServiceSpec,
  type VolumeSpec,
} from '../../../src/api/index.js';
import { Code, isSwarmError, randomInt, sleep, NEVER } from '../../../src/base/index.js';
import { by } from '../../../src/store/index.js';
import { SimCluster } from '../../../src/sim/cluster.js';
import { SimCsiStorage, type CsiConduct } from '../../../src/sim/csi-storage.js';
import type { SimMachine } from '../../../src/sim/machine.js';
import type { SeededRandom } from '../../../src/sim/random.js';

/** Numbers of volumes (and services), and of random operations and faults. */
const VOLUMES = 4;
const HAPPENINGS = 40;

/** Maximum virtual time that the cluster may take to reach the desired state after the last fault. */
const SETTLE_MS_MAX = 900_000;

/** Default number of trace lines in the error message. */
const TAIL_LINES = 40;

const CALL = { signal: NEVER };

/** Error codes that random calls may cause. */
const REFUSALS: ReadonlySet<Code> = new Set([
  Code.NOT_FOUND,
  Code.FAILED_PRECONDITION,
  Code.UNKNOWN,
  Code.UNAVAILABLE,
  Code.ABORTED,
  Code.CANCELED,
]);

const CONDUCTS: readonly CsiConduct[] = ['fail', 'fail-after', 'hang', 'hang-after', 'refuse'];

export interface VolumeScenarioResult {
  readonly trace: readonly string[];
  /** Number of calls to the storage. */
  readonly calls: number;
}

/**
 * Runs services with volumes while machines, plugins and operators cause random faults. Then it ends all faults and
 * waits until the cluster has settled. It checks that a single-node volume is never on two nodes, that no volume is
 * removed while a task uses it, and that every running task has its volume.
 * @throws an Error with the seed.
 */
export async function runVolumeScenario(seed: number, tailLines = TAIL_LINES): Promise<VolumeScenarioResult> {
  const scenario = new VolumeScenario(seed);
  try {
    await scenario.run();
  } catch (error) {
    const text = error instanceof Error ? error.message : String(error);
    const calls = scenario.storage.calls.slice(-15).join('\n');
    throw new Error(`seed ${seed}: ${text}\n${scenario.cluster.trace.tail(tailLines)}\nlast calls:\n${calls}`, {
      cause: error,
    });
  }
  return { trace: scenario.cluster.trace.lines, calls: scenario.storage.calls.length };
}

class VolumeScenario {
  readonly cluster: SimCluster;
  readonly storage: SimCsiStorage;
  readonly #random: SeededRandom;
  /** Machines with faulty plugins. */
  readonly #spoilt = new Set<string>();
  #failure: unknown;

  constructor(seed: number) {
    this.cluster = new SimCluster({ seed, csiPlugins: (machine, isAlive) => this.storage.at(machine, isAlive) });
    this.#random = this.cluster.random.fork();
    this.storage = new SimCsiStorage({}, { clock: this.cluster.clock });
    this.storage.onUnpublish = (node, volumeId) => {
      const users = this.#runningWith(node, volumeId);
      return users.length === 0 ? undefined : `${volumeId} taken from ${node} while ${users.join(', ')} runs with it`;
    };
    this.storage.conduct = (_operation, node) =>
      this.#spoilt.has(node) && this.#random.float() < 0.6
        ? (CONDUCTS[randomInt(this.#random, CONDUCTS.length)] ?? 'ok')
        : 'ok';
  }

  async run(): Promise<void> {
    const { cluster } = this;
    const manager = cluster.addManager();
    await cluster.wait(manager.life?.node.ready ?? Promise.resolve());
    for (let i = 0; i < 3; i++) cluster.addWorker();
    await cluster.step(2_000);
    await this.#createAll();
    for (let i = 0; i < HAPPENINGS; i++) {
      this.#happen();
      for (let steps = randomInt(this.#random, 6); steps >= 0; steps--) {
        await cluster.step(randomInt(this.#random, 1_500));
        this.#check();
      }
    }
    await this.#heal();
    await this.#settle(() => this.#unsettled());
    await this.#removeAll();
  }

  async #createAll(): Promise<void> {
    const control = this.cluster.control();
    for (let i = 0; i < VOLUMES; i++) {
      await this.cluster.wait(control.createVolume({ spec: volumeSpec(i) }, CALL));
      await this.cluster.wait(control.createService({ spec: serviceSpec(i, i % 2 === 0 ? 1 : 3) }, CALL));
    }
  }

  #happen(): void {
    const roll = this.#random.float();
    const { cluster } = this;
    if (cluster.manager.life === undefined) cluster.start(cluster.manager);
    else if (roll < 0.15) cluster.crash(cluster.manager, 'process', { kind: 'kept' });
    else if (roll < 0.4) this.#crashOrStartWorker();
    else if (roll < 0.55) this.#endContainer();
    else if (roll < 0.75) this.#spoil();
    else if (roll < 0.9) this.#go((i) => this.#changeVolume(i));
    else this.#go((i) => this.#changeService(i));
  }

  #crashOrStartWorker(): void {
    const worker = this.#worker();
    if (worker === undefined) return;
    if (worker.life === undefined) return void this.cluster.start(worker);
    const kind = this.#random.float() < 0.6 ? 'process' : 'machine';
    this.cluster.crash(worker, kind, { kind: 'kept' });
    if (kind === 'machine') this.storage.losePower(worker.name);
  }

  #endContainer(): void {
    const worker = this.#worker();
    const running = worker?.executor.running() ?? [];
    const id = running[randomInt(this.#random, running.length)];
    if (id !== undefined) worker?.executor.crash(id, 1);
  }

  #spoil(): void {
    const machines = [...this.cluster.machines.keys()];
    const name = machines[randomInt(this.#random, machines.length)] ?? '';
    if (!this.#spoilt.delete(name)) this.#spoilt.add(name);
    this.cluster.trace.note(`spoilt ${[...this.#spoilt].join(' ')}`);
  }

  #worker(): SimMachine | undefined {
    const { workers } = this.cluster;
    return workers[randomInt(this.#random, workers.length)];
  }

  /** Starts a call for a random volume or service. Refusals are allowed. */
  #go(call: (index: number) => Promise<void>): void {
    if (this.cluster.manager.life?.node.control() === undefined) return;
    call(randomInt(this.#random, VOLUMES)).catch((error: unknown) => {
      if (!isSwarmError(error) || !REFUSALS.has(error.code)) this.#failure ??= error;
    });
  }

  async #changeVolume(index: number): Promise<void> {
    const control = this.cluster.control();
    const choices = [Availability.ACTIVE, Availability.PAUSE, Availability.DRAIN];
    const availability = choices[randomInt(this.#random, choices.length)] ?? Availability.ACTIVE;
    const { volumes } = await control.listVolumes({ filters: { names: [`volume-${index}`] } }, CALL);
    await setAvailability(this.cluster, volumes[0]?.id ?? '', availability);
  }

  async #changeService(index: number): Promise<void> {
    const control = this.cluster.control();
    const { services } = await control.listServices({ filters: { names: [`service-${index}`] } }, CALL);
    const [service] = services;
    if (service?.spec?.task === undefined || service.meta?.version === undefined) return;
    const task = { ...service.spec.task, forceUpdate: service.spec.task.forceUpdate + 1n };
    const request = { serviceId: service.id, serviceVersion: service.meta.version };
    await control.updateService({ ...request, spec: { ...service.spec, task } }, CALL);
  }

  /** Running tasks on the machine that use the volume. */
  #runningWith(node: string, volumeId: string): readonly string[] {
    const machine = this.cluster.machines.get(node);
    if (machine === undefined) return [];
    return machine.executor.running().filter((id) => {
      const task = machine.controllers.get(id)?.task;
      return task?.volumes.some(({ source }) => `storage-${source}` === volumeId) === true;
    });
  }

  #check(): void {
    if (this.#failure !== undefined) throw this.#failure;
    const [violation] = this.storage.violations;
    if (violation !== undefined) throw new Error(violation);
    for (const { name, lastEnd } of this.cluster.machines.values()) {
      if (lastEnd !== undefined) throw new Error(`${name} ended by itself`, { cause: lastEnd.error });
      for (const [volumeId, { published }] of this.storage.volumes) {
        const users = this.#runningWith(name, volumeId);
        if (users.length > 0 && !published.has(name))
          throw new Error(`${users.join(', ')} runs on ${name} without ${volumeId}`);
      }
    }
  }

  async #heal(): Promise<void> {
    const { cluster } = this;
    cluster.trace.note('heal');
    this.#spoilt.clear();
    for (const machine of cluster.machines.values()) if (machine.life === undefined) cluster.start(machine);
    await cluster.until(() => cluster.manager.life?.node.control() !== undefined, 60_000, 'the manager serves again');
    for (const { id } of cluster.view((tx) => tx.find('volume', by.all()))) {
      await cluster.wait(setAvailability(cluster, id, Availability.ACTIVE));
    }
  }

  async #settle(problems: () => readonly string[]): Promise<void> {
    const untilMs = this.cluster.clock.monotonicMs() + SETTLE_MS_MAX;
    for (;;) {
      await this.cluster.step(1_000);
      this.#check();
      const found = problems();
      if (found.length === 0) return;
      if (this.cluster.clock.monotonicMs() >= untilMs) throw new Error(`not settled: ${found.join('; ')}`);
    }
  }

  /** Checks that every service runs as desired, and that each volume is exactly on the nodes of its tasks. */
  #unsettled(): readonly string[] {
    const { tasks, nodes } = this.cluster.view((tx) => ({
      tasks: tx.find('task', by.all()),
      nodes: tx.find('node', by.all()),
    }));
    const problems: string[] = [];
    for (let i = 0; i < VOLUMES; i++) {
      const running = tasks.filter(
        (task) => task.serviceAnnotations?.name === `service-${i}` && taskState(task) === TaskState.RUNNING,
      );
      const wanted = i % 2 === 0 ? 1 : 3;
      if (running.length !== wanted) problems.push(`service-${i}: ${running.length} of ${wanted}`);
      const machineOf = (nodeId: string): string => this.cluster.machineOf(nodeId)?.name ?? nodeId;
      const where = [...new Set(running.map(({ nodeId }) => machineOf(nodeId)))].sort().join();
      const volume = this.storage.volumes.get(`storage-volume-${i}`);
      for (const kind of ['attached', 'staged', 'published'] as const) {
        const present = [...(volume?.[kind] ?? [])].sort().join();
        if (present !== where) problems.push(`volume-${i} ${kind} on [${present}] instead of [${where}]`);
      }
    }
    return nodes.length === 0 ? ['no nodes'] : problems;
  }

  /** Removes the services, then the volumes, and checks that the storage is empty. */
  async #removeAll(): Promise<void> {
    const { cluster } = this;
    const control = cluster.control();
    for (const { id } of cluster.view((tx) => tx.find('service', by.all()))) {
      await cluster.wait(control.removeService({ serviceId: id }, CALL));
    }
    const statuses = (): readonly string[] =>
      cluster
        .view((tx) => tx.find('volume', by.all()))
        .flatMap(({ publishStatus }) => publishStatus.map(({ nodeId }) => nodeId));
    await this.#settle(statuses);
    for (const { id } of cluster.view((tx) => tx.find('volume', by.all()))) {
      await cluster.wait(control.removeVolume({ volumeId: id }, CALL));
    }
    await this.#settle(() => [...this.storage.volumes.keys()]);
    if (cluster.view((tx) => tx.count('volume')) > 0) throw new Error('volumes are left in the store');
  }
}

/** Retries while other clients change the volume. */
async function setAvailability(cluster: SimCluster, volumeId: string, availability: Availability): Promise<void> {
  const control = cluster.control();
  for (let attempt = 0; ; attempt++) {
    const { volume } = await control.getVolume({ volumeId }, CALL);
    if (volume?.spec === undefined || volume.meta?.version === undefined) return;
    const request = { volumeId, volumeVersion: volume.meta.version, spec: { ...volume.spec, availability } };
    try {
      await control.updateVolume(request, CALL);
      return;
    } catch (error) {
      if (attempt >= 20 || !isSwarmError(error, Code.UNKNOWN)) throw error;
      await sleep(cluster.clock, 20, CALL.signal);
    }
  }
}

/** Even volumes are for one task on one node, odd ones for all tasks. */
function volumeSpec(index: number): VolumeSpec {
  const mode =
    index % 2 === 0
      ? { scope: Scope.SINGLE_NODE, sharing: Sharing.NONE }
      : { scope: Scope.MULTI_NODE, sharing: Sharing.ALL };
  return create(VolumeSpecSchema, {
    annotations: { name: `volume-${index}` },
    driver: { name: 'sim-csi' },
    accessMode: { ...mode, accessType: { case: 'mount', value: {} } },
  });
}

function serviceSpec(index: number, replicas: number): ServiceSpec {
  const mounts = [{ type: Mount_Type.CLUSTER, source: `volume-${index}`, target: '/data' }];
  return create(ServiceSpecSchema, {
    annotations: { name: `service-${index}` },
    task: {
      runtime: { case: 'container', value: { image: 'any', mounts } },
      restart: { condition: RestartPolicy_RestartCondition.ANY, delay: durationFromMs(500) },
    },
    mode: { case: 'replicated', value: { replicas: BigInt(replicas) } },
  });
}
