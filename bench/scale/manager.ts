import { create } from '@bufbuild/protobuf';

import {
  ClusterSchema,
  NodeSchema,
  NodeStatus_State,
  ServiceSchema,
  WeightedPeerSchema,
  type WeightedPeer,
} from '../../src/api/index.js';
import { SILENT_LOGGER, type Component } from '../../src/base/index.js';
import { AuthenticatedCipher } from '../../src/consensus/log/index.js';
import { RaftNode } from '../../src/consensus/member/index.js';
import { SingleMemberTransport } from '../../src/consensus/member/single-member-transport.test-helper.js';
import { startGate } from '../../src/features/start-order/manager/start-order.js';
import { Allocator } from '../../src/manager/allocator/index.js';
import { Dispatcher } from '../../src/manager/dispatcher/index.js';
import { createOrchestrators } from '../../src/manager/orchestrator/index.js';
import { createPlanning } from '../../src/manager/planning.js';
import { AesGcm, CryptoRandom, SystemClock } from '../../src/platform/index.js';
import type { BoundService } from '../../src/rpc/index.js';
import { MemoryStore } from '../../src/store/index.js';
import { DiscardingDisk } from './discarding-disk.js';
import { LightAgent } from './light-agent.js';

const HEARTBEAT_SECONDS = 60n;

/**
 * A manager with all components of a leader that affect tasks. Its log is encrypted as usual, but written to a disk
 * that discards the data.
 */
export class ScaleManager {
  readonly clock = new SystemClock();
  readonly random = new CryptoRandom();
  readonly disk = new DiscardingDisk();
  readonly store = new MemoryStore({}, { clock: this.clock });
  readonly raft: RaftNode;
  readonly #life = new AbortController();
  readonly #work: Promise<unknown>[] = [];
  readonly #services: BoundService[] = [];

  constructor() {
    const { clock, random, disk, store } = this;
    const cipher = new AuthenticatedCipher({ dek: random.bytes(32) }, { aead: new AesGcm(), random });
    this.raft = new RaftNode(
      { stateDir: '/state', nodeId: 'manager', addr: '127.0.0.1:2377' },
      { clock, random, log: SILENT_LOGGER, cipher, disk, store, transport: new SingleMemberTransport() },
    );
  }

  /** Rejects when a component fails. */
  get failed(): Promise<unknown> {
    return Promise.race(this.#work);
  }

  async start(nodes: number): Promise<void> {
    const { clock, random, store } = this;
    await this.raft.open(this.#life.signal);
    this.#work.push(this.raft.run(this.#life.signal));
    store.setProposer(this.raft);
    await store.update((tx) => tx.create('cluster', cluster()));
    await this.#createNodes(nodes);
    const deps = { store, clock, random, log: SILENT_LOGGER };
    const dispatcher = new Dispatcher(
      { nodeId: 'manager' },
      { ...deps, managers: onlyManager(), securityRoot: () => new Uint8Array(0) },
    );
    this.#services.push(dispatcher.service());
    const components: readonly Component[] = [
      ...createOrchestrators({ ...deps, startGate }),
      new Allocator({ store, clock, log: SILENT_LOGGER }),
      ...createPlanning(deps).components,
      dispatcher,
    ];
    for (const component of components) this.#work.push(component.run(this.#life.signal));
    await this.#startAgents(nodes);
  }

  /** Creates services with this many tasks in total. Resolves when they are committed. */
  async createServices(count: number, tasks: number): Promise<void> {
    const replicas = BigInt(tasks / count);
    await this.store.batch((batch) => {
      for (let at = 0; at < count; at += 1)
        batch.update((tx) => tx.create('service', service(`service${at}`, replicas)));
    });
  }

  async removeServices(): Promise<void> {
    const ids = this.store.view((tx) => tx.find('service', { kind: 'all' })).map(({ id }) => id);
    await this.store.batch((batch) => {
      for (const id of ids) batch.update((tx) => tx.remove('service', id));
    });
  }

  async #createNodes(count: number): Promise<void> {
    await this.store.batch((batch) => {
      for (let at = 0; at < count; at += 1) {
        const status = { state: NodeStatus_State.UNKNOWN };
        batch.update((tx) => tx.create('node', create(NodeSchema, { id: `node${at}`, spec: {}, status })));
      }
    });
  }

  async #startAgents(count: number): Promise<void> {
    const [service] = this.#services as [BoundService];
    let ready = 0;
    const all = new Promise<void>((resolve) => {
      for (let at = 0; at < count; at += 1) {
        const agent = new LightAgent(`node${at}`, { service, clock: this.clock });
        const onReady = (): void => {
          ready += 1;
          if (ready === count) resolve();
        };
        this.#work.push(agent.run(onReady));
      }
    });
    await Promise.race([all, this.failed]);
  }
}

function cluster() {
  // Use a long heartbeat period: on a busy machine, this process may be paused for longer than the usual timeout.
  const dispatcher = { heartbeatPeriod: { seconds: HEARTBEAT_SECONDS } };
  return create(ClusterSchema, { id: 'cluster', spec: { annotations: { name: 'default' }, dispatcher } });
}

function service(id: string, replicas: bigint) {
  return create(ServiceSchema, {
    id,
    specVersion: {},
    spec: {
      annotations: { name: id },
      mode: { case: 'replicated', value: { replicas } },
      task: { runtime: { case: 'container', value: { image: 'image', env: ['A=1', 'B=2'] } } },
    },
  });
}

function onlyManager() {
  const peer: WeightedPeer = create(WeightedPeerSchema, {
    peer: { nodeId: 'manager', addr: '127.0.0.1:2377' },
    weight: 10n,
  });
  return { current: () => [peer], subscribe: () => ({ [Symbol.dispose]: () => undefined }) };
}
