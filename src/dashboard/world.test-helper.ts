import { create } from '@bufbuild/protobuf';

import {
  NetworkSchema,
  NodeRole,
  NodeSchema,
  NodeStatus_State,
  RaftMemberStatus_Reachability,
  ServiceSchema,
  TaskSchema,
  TaskState,
  timestampFromMs,
  type Node,
  type Service,
  type Task,
} from '../api/index.js';
import { SILENT_LOGGER, type Clock, type Random } from '../base/index.js';
import { LONE_LEADER_STATUS } from '../consensus/group/index.js';
import { Automation } from '../manager/automation.js';
import { controlService } from '../manager/control-api/index.js';
import { createDeployments } from '../manager/feature-parts.js';
import { createPlanning, type Planning } from '../manager/planning.js';
import { WatchServer } from '../manager/watch-api/index.js';
import { LocalChannel } from '../rpc/index.js';
import { MemoryStore, type Objects, type TableName } from '../store/index.js';
import { managerAt, type Manager } from './manager.js';

/** Number of objects per transaction, which the store limits. */
const BATCH = 200;

/** A store behind the real handlers of a manager, without agents. */
export class StoredSwarm {
  readonly store: MemoryStore;
  readonly manager: Manager;
  readonly channel: LocalChannel;
  readonly #clock: Clock;
  readonly #planning: Planning;

  constructor({ clock, random }: { readonly clock: Clock; readonly random: Random }) {
    this.#clock = clock;
    this.store = new MemoryStore({}, { clock });
    const deps = { store: this.store, clock, random, log: SILENT_LOGGER };
    const automation = new Automation(deps);
    const planning = createPlanning({ ...deps, automation });
    this.#planning = planning;
    const control = controlService({
      ...deps,
      automation,
      security: {
        newJoinToken: () => '',
        newUnlockKey: () => new Uint8Array(),
        desiredRootCa: async (_config, rootCa) => rootCa,
      },
      plan: (change, signal) => planning.explain.planText(change, signal),
      raft: { status: () => LONE_LEADER_STATUS, canRemoveMember: () => true },
    });
    const watch = new WatchServer(
      {},
      {
        store: this.store,
        log: { changesSince: () => undefined, status: () => ({ memberId: 1n, committedIndex: 0n }) },
      },
    );
    const deployments = createDeployments({ ...deps, automation, readBarrier: async () => undefined });
    const services = [control, watch.service(), planning.explain.service(), deployments.service()];
    this.channel = new LocalChannel(services, () => undefined);
    this.manager = managerAt(this.channel, this.store);
  }

  /** Runs the scheduler, which plans need. */
  async run(signal: AbortSignal): Promise<void> {
    await Promise.all(this.#planning.components.map((component) => component.run(signal)));
  }

  async put<T extends TableName>(table: T, ...objects: readonly Objects[T][]): Promise<void> {
    for (let from = 0; from < objects.length; from += BATCH) {
      await this.store.update((tx) => {
        for (const object of objects.slice(from, from + BATCH)) {
          const { meta } = tx.get(table, object.id) ?? {};
          if (meta === undefined) tx.create(table, object);
          else tx.update(table, { ...object, meta });
        }
      });
    }
  }

  /** Nodes `node-1` …, services `service-1` … with ten tasks each, all running. The first node is the manager. */
  async fill(nodes: number, services: number): Promise<void> {
    const nowMs = this.#clock.nowMs();
    await this.put('network', create(NetworkSchema, { id: 'net1', spec: { annotations: { name: 'front' } } }));
    await this.put('node', ...Array.from({ length: nodes }, (_, at) => madeNode(at + 1)));
    await this.put('service', ...Array.from({ length: services }, (_, at) => madeService(at + 1)));
    const tasks = Array.from({ length: 10 * services }, (_, at) => madeTask(at, nodes, nowMs - 3_600_000));
    await this.put('task', ...tasks);
  }
}

export function madeNode(number: number, state = NodeStatus_State.READY): Node {
  return create(NodeSchema, {
    id: `node${number}`,
    role: number === 1 ? NodeRole.MANAGER : NodeRole.WORKER,
    spec: { annotations: { labels: { zone: 'abc'[number % 3] ?? '' } } },
    description: {
      hostname: `node-${number}`,
      platform: { os: 'linux', architecture: 'x86_64' },
      resources: { nanoCpus: 16_000_000_000n, memoryBytes: 64n << 30n },
      engine: { engineVersion: '29.1.0' },
    },
    status: { state, addr: `10.0.${number >> 8}.${number & 255}` },
    ...(number === 1
      ? {
          managerStatus: {
            leader: true,
            raftId: 1n,
            addr: '10.0.0.1:2377',
            reachability: RaftMemberStatus_Reachability.REACHABLE,
          },
        }
      : {}),
  });
}

export function madeService(number: number, name = `service-${number}`, replicas = 10): Service {
  return create(ServiceSchema, {
    id: `service${number}`,
    spec: {
      annotations: { name },
      task: {
        runtime: { case: 'container', value: { image: `registry.example/${name}:1.${number}` } },
        networks: [{ target: 'net1' }],
      },
      mode: { case: 'replicated', value: { replicas: BigInt(replicas) } },
    },
    specVersion: { index: 1n },
  });
}

export function madeTask(at: number, nodes: number, startedMs: number, state = TaskState.RUNNING): Task {
  return create(TaskSchema, {
    id: `task${at}x${'0123456789abcdefg'.slice(0, 12)}`,
    serviceId: `service${Math.floor(at / 10) + 1}`,
    slot: BigInt((at % 10) + 1),
    nodeId: `node${(at % nodes) + 1}`,
    desiredState: TaskState.RUNNING,
    specVersion: { index: 1n },
    spec: { resources: { reservations: { nanoCpus: 500_000_000n, memoryBytes: 1n << 30n } } },
    status: { state, timestamp: timestampFromMs(startedMs) },
  });
}
