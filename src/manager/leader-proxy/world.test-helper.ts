import { Control, Dispatcher, Heartbeats, LogBroker } from '../../api/index.js';
import { SILENT_LOGGER, aborted, untilAborted } from '../../base/index.js';
import { INITIAL_STATUS, type GroupMember, type GroupStatus, type RaftGroup } from '../../consensus/group/index.js';
import {
  bindService,
  type BoundService,
  type CallContext,
  type RpcChannel,
  type RpcServer,
  type TlsIdentity,
  type TlsIdentitySource,
} from '../../rpc/index.js';
import { SeededRandom, SimClock, SimNetwork } from '../../sim/index.js';
import { HealthServer } from '../health/index.js';
import { LeaderConnection } from './leader-connection.js';
import { servicesFor } from './leader-proxy.js';

const ROOT = '-----BEGIN CERTIFICATE-----\nsim\n-----END CERTIFICATE-----';

/** A TLS identity on the simulated network. */
export function identityOf(
  nodeId: string,
  role: 'swarm-manager' | 'swarm-worker' = 'swarm-manager',
): TlsIdentitySource {
  const peer = { nodeId, role, clusterId: 'cluster-1' };
  const identity: TlsIdentity = { certificatePem: '', privateKeyPem: '', rootPem: ROOT, peer };
  return { current: () => identity, subscribe: () => ({ [Symbol.dispose]: () => undefined }) };
}

/** A group as one member sees it. Tests set its status. */
export class FakeGroup implements Pick<RaftGroup, 'isLeading' | 'status' | 'subscribe' | 'readBarrier'> {
  readonly #listeners = new Set<() => void>();
  #status: GroupStatus;
  /** Number of read barriers that were requested. */
  barriers = 0;
  afterChange: () => void = () => undefined;
  barrier: (signal: AbortSignal) => Promise<void> = () => Promise.resolve();

  constructor(memberId: bigint) {
    const members = [1n, 2n, 3n].map(
      (raftId): GroupMember => ({
        raftId,
        nodeId: `node-${raftId}`,
        addr: `10.0.0.${raftId}:2377`,
        leader: false,
        reachable: true,
        program: 'ours',
        matchIndex: undefined,
      }),
    );
    this.#status = { ...INITIAL_STATUS, memberId, term: 1n, members };
  }

  get isLeading(): boolean {
    return this.#status.isLeading;
  }
  status(): GroupStatus {
    return this.#status;
  }
  set(change: Partial<GroupStatus>): void {
    this.#status = { ...this.#status, ...change };
    for (const listener of this.#listeners) listener();
    this.afterChange();
  }
  /** Follows this leader, which may be the member itself. */
  follow(leaderId: bigint): void {
    this.set({ leaderId, isLeading: leaderId === this.#status.memberId });
  }
  subscribe(listener: () => void): Disposable {
    this.#listeners.add(listener);
    return { [Symbol.dispose]: () => void this.#listeners.delete(listener) };
  }
  get listeners(): number {
    return this.#listeners.size;
  }
  async readBarrier(signal: AbortSignal): Promise<void> {
    this.barriers++;
    await this.barrier(signal);
  }
}

/** A manager whose services show which manager handled a call. */
export class TestManager {
  readonly group: FakeGroup;
  readonly leader: LeaderConnection;
  readonly health = new HealthServer();
  readonly seen: CallContext[] = [];
  /** Subscription ids that the log broker received. */
  readonly published: string[] = [];
  /** Reasons for which sessions ended. */
  readonly ends: unknown[] = [];
  /** Runs before a heartbeat or a removal of a node is answered. */
  before: (context: CallContext) => Promise<void> = () => Promise.resolve();
  /** Whether it serves as soon as it is elected. */
  hasMigrated = true;
  readonly services: readonly BoundService[];
  server: RpcServer | undefined;
  readonly #world: ProxyWorld;

  constructor(
    readonly id: bigint,
    world: ProxyWorld,
  ) {
    this.#world = world;
    this.group = new FakeGroup(id);
    this.health.set('Raft', 'serving');
    this.leader = new LeaderConnection({
      group: this.group,
      network: world.network.host(this.host),
      identity: identityOf(this.nodeId),
      clock: world.clock,
      log: SILENT_LOGGER,
    });
    this.group.afterChange = () => {
      if (this.hasMigrated) this.leader.beginServing();
    };
    this.services = this.#services();
  }

  get nodeId(): string {
    return `node-${this.id}`;
  }
  get host(): string {
    return `10.0.0.${this.id}`;
  }
  get addr(): string {
    return `${this.host}:2377`;
  }

  async listen(): Promise<void> {
    const network = this.#world.network.host(this.host);
    const deps = { leader: this.leader, clock: this.#world.clock };
    const authorization = { clusterId: 'cluster-1', isRevoked: () => false };
    this.server = await network.listen('0.0.0.0:2377', {
      services: servicesFor('remote', this.services, deps),
      tls: { identity: identityOf(this.nodeId), authorization },
    });
    await network.listenSocket('/control.sock', servicesFor('local', this.services, deps), () => ({
      nodeId: this.nodeId,
      role: 'swarm-manager',
      clusterId: 'cluster-1',
    }));
  }

  /** Connects to this manager as a worker. */
  dialWorker(nodeId = 'worker-1'): RpcChannel {
    return this.#world.network
      .host('10.0.0.100')
      .dial(this.addr, { kind: 'mutual', identity: identityOf(nodeId, 'swarm-worker') });
  }
  /** Connects to this manager as another manager. */
  dialManager(nodeId = 'node-9'): RpcChannel {
    return this.#world.network.host('10.0.0.99').dial(this.addr, { kind: 'mutual', identity: identityOf(nodeId) });
  }
  dialSocket(): RpcChannel {
    return this.#world.network.host(this.host).dialSocket('/control.sock');
  }

  #services(): readonly BoundService[] {
    const { nodeId } = this;
    return [
      this.health.service(),
      bindService(Dispatcher, {
        heartbeat: async (_, context) => {
          this.seen.push(context);
          await this.before(context);
          return {};
        },
        session: (_, context) => this.#session(context),
      }),
      bindService(Heartbeats, {
        beat: (requests, context) => this.#beat(requests, context),
      }),
      bindService(LogBroker, {
        publishLogs: async (requests, context) => {
          this.seen.push(context);
          for await (const { subscriptionId } of requests) this.published.push(subscriptionId);
          return {};
        },
      }),
      bindService(Control, {
        getNode: async (_, context) => {
          this.seen.push(context);
          return await Promise.resolve({ node: { id: nodeId } });
        },
        removeNode: async (_, context) => {
          this.seen.push(context);
          await this.before(context);
          return {};
        },
      }),
    ];
  }

  async *#beat(requests: AsyncIterable<unknown>, context: CallContext) {
    this.seen.push(context);
    for await (const _ of untilAborted(requests, context.signal)) yield {};
  }

  async *#session(context: CallContext) {
    this.seen.push(context);
    yield { sessionId: this.nodeId };
    await aborted(context.signal);
    this.ends.push(context.signal.reason);
  }
}

/** Three managers on a simulated network. */
export class ProxyWorld {
  readonly clock = new SimClock();
  readonly network = new SimNetwork({}, { clock: this.clock, random: new SeededRandom(3) });
  readonly one = new TestManager(1n, this);
  readonly two = new TestManager(2n, this);
  readonly three = new TestManager(3n, this);

  get managers(): readonly TestManager[] {
    return [this.one, this.two, this.three];
  }

  /** Makes all managers follow this leader. */
  elect(leaderId: bigint): void {
    for (const manager of this.managers) manager.group.follow(leaderId);
  }

  async until(condition: () => boolean, limitMs = 60_000): Promise<void> {
    await this.clock.runUntil(condition, limitMs);
  }

  /** Lets the clock run until a promise settles. Returns its value or its error. */
  async settled(call: Promise<unknown>, limitMs = 60_000): Promise<unknown> {
    const results: unknown[] = [];
    void call.then(
      (value) => results.push(value),
      (error: unknown) => results.push(error),
    );
    await this.until(() => results.length > 0, limitMs);
    return results[0];
  }
}
