import {
  encodedLength,
  isOnNode,
  NodeDescriptionSchema,
  NodeRole,
  NodeStatus_State as NodeState,
  msFromDuration,
  type Cluster,
  type NodeDescription,
  type TaskStatus,
} from '../../api/index.js';
import {
  Code,
  invalid,
  LinkedController,
  SwarmError,
  WakeUp,
  canceled,
  errorText,
  isSwarmError,
  orAborted,
  sleep,
  Pace,
} from '../../base/index.js';
import { recordLostNode } from '../../specs/lost-nodes.js';
import { by, type ObjectEvent, type StoreEvent, type Subscription, type WatchOptions } from '../../store/index.js';
import { writeNodeUnknown, writeNodeUpdate, writeTaskStatus, writeTaskOrphaned, type NodeUpdate } from './changes.js';
import { Copies } from './copies.js';
import { EventRouter } from './event-router.js';
import { NewsKeeper } from './news-keeper.js';
import { NodeRegistry } from './node-registry.js';
import type { NodeSession } from './node-session.js';
import type { DispatcherDependencies, DispatcherSettings } from './options.js';
import type { Machine } from './presence.js';
import { currentFacts, nextFacts, type SessionFacts } from './session-facts.js';
import { MustDisconnect } from './streams.js';
import { DispatcherWriters } from './writers.js';

/** Name of the only cluster object. Source: SwarmKit. */
const CLUSTER_NAME = 'default';

/** Maximum size of an encoded node description, in bytes. Larger ones could not be stored together with others. */
const DESCRIPTION_BYTES_MAX = 512 * 1024;

/** Wait before another attempt to orphan tasks, in ms. */
const ORPHAN_RETRY_MS = 60_000;

/** If a timer fires this late, the manager was suspended, for example with its machine, and received no heartbeats. */
const STANDSTILL_MS = 1_000;

const DOWN_MESSAGE = 'heartbeat failure';
const CLOSED_MESSAGE = 'the node was closed';
const DOWN_UNKNOWN_MESSAGE = 'heartbeat failure for node in "unknown" state';
const DISCONNECTED_MESSAGE = 'node is currently trying to find new manager';

export interface Registration {
  readonly nodeId: string;
  /** IP address of the node; empty when it is unknown. */
  readonly addr: string;
  readonly description: NodeDescription | undefined;
}

/** One period of leadership. Its state is built from the store at the start, and dropped at the end. */
export class LeaderTerm {
  readonly registry: NodeRegistry;
  readonly copies = new Copies();
  readonly router = new EventRouter();
  readonly writers: DispatcherWriters;
  readonly news: NewsKeeper;
  readonly #settings: DispatcherSettings;
  readonly #deps: DispatcherDependencies;
  /** Notified when a deadline may have moved closer. */
  readonly #deadlineChanged = new WakeUp();
  readonly #factsChanged = new WakeUp();
  #stopping = false;
  #facts: SessionFacts;

  constructor(settings: DispatcherSettings, deps: DispatcherDependencies) {
    this.#settings = settings;
    this.#deps = deps;
    this.registry = new NodeRegistry(settings, deps.random);
    this.writers = new DispatcherWriters({
      store: deps.store,
      clock: deps.clock,
      log: deps.log,
      nodeId: settings.nodeId,
      observeSchedulingDelay: deps.observeSchedulingDelay ?? (() => undefined),
      reportsLost: (nodeIds, error) => this.#reportsLost(nodeIds, error),
    });
    this.news = new NewsKeeper({
      ...deps,
      cluster: () => this.#cluster(),
      hasSession: (nodeId) => this.registry.sessionOf(nodeId)?.presence?.isAlive(deps.clock.monotonicMs()) === true,
      onChanged: () => this.#refreshFacts(),
    });
    this.#facts = currentFacts(undefined, [], () => new Uint8Array(), this.news.current);
  }

  /** Current contents of every session message. */
  readonly facts = (): SessionFacts => this.#facts;

  /** Starts to expect heartbeats from all known nodes. No node may register before this resolves. */
  async start(signal: AbortSignal): Promise<Subscription> {
    const { store, clock } = this.#deps;
    const [nodes, subscription] = store.viewAndWatch((tx) => tx.find('node', by.all()), this.#watchOptions());
    using abandoned = new DisposableStack();
    abandoned.use(subscription);
    this.news.readAll();
    this.#refreshFacts();
    for (const node of nodes) {
      if (node.status?.state === NodeState.DOWN) this.registry.addDown(node.id, clock.monotonicMs());
      else this.registry.addUnknown(node.id, clock.monotonicMs());
    }
    const marking = this.writers.batch(
      nodes.map(({ id }) => id),
      (tx, id) => {
        writeNodeUnknown(tx, id);
      },
    );
    await orAborted(marking, signal).catch((error: unknown) => {
      signal.throwIfAborted();
      this.#deps.log.warn({ error: errorText(error) }, 'cannot mark nodes as unknown');
    });
    abandoned.move();
    return subscription;
  }

  /** Runs until the signal aborts. If one part fails, the others end too. */
  async run(subscription: Subscription, signal: AbortSignal): Promise<void> {
    using loops = new LinkedController(signal);
    const writing = new AbortController();
    using _managers = this.#deps.managers.subscribe(() => this.#factsChanged.notify());
    const writers = this.writers.run(writing.signal);
    const parts = [
      this.#followEvents(subscription, loops.signal),
      this.#followManagers(loops.signal),
      this.#watchDeadlines(loops.signal),
      this.news.run(loops.signal),
    ];
    try {
      await Promise.race(parts);
    } finally {
      loops.abort(canceled('the dispatcher'));
      await Promise.allSettled(parts);
      await this.#stop(writers, () => writing.abort(canceled('the dispatcher')));
    }
  }

  /** Throws if another machine has the node's session. The copy of a manager ends by itself, before its agent matters. */
  refuseSecondMachine(nodeId: string, machine: Machine): void {
    const { store, clock } = this.#deps;
    if (store.view((tx) => tx.get('node', nodeId))?.role !== NodeRole.WORKER) return;
    const now = { monotonicMs: clock.monotonicMs(), wallMs: clock.nowMs() };
    const denial = this.copies.judge(nodeId, machine, this.registry.sessionOf(nodeId)?.presence, now);
    if (denial === undefined) return;
    // The node must not count as down because it was kept waiting.
    if (!denial.isCopy) this.registry.expect(nodeId, now.monotonicMs);
    throw denial.error;
  }

  /** Registers a node; resolves once it is stored as READY. */
  async register(registration: Registration, signal: AbortSignal): Promise<NodeSession> {
    const { nodeId } = registration;
    const node = this.#deps.store.view((tx) => tx.get('node', nodeId));
    if (node === undefined) throw new SwarmError(Code.NOT_FOUND, 'node not found', { details: { 'node.id': nodeId } });
    const refusal = this.registry.admit(nodeId, this.#deps.clock.monotonicMs());
    if (refusal !== undefined) throw refusal;
    await this.markReady(registration, signal);
    this.assertRunning();
    // The node may have been removed while its state was written.
    if (this.#deps.store.view((tx) => tx.get('node', nodeId)) === undefined) {
      throw new SwarmError(Code.NOT_FOUND, 'node not found', { details: { 'node.id': nodeId } });
    }
    // The node may also have timed out. It is then being stored as down, and must register again.
    if (!this.registry.isExpected(nodeId)) {
      throw new SwarmError(Code.UNAVAILABLE, 'storing the node took too long', { details: { 'node.id': nodeId } });
    }
    const session = this.registry.open(nodeId, this.#deps.clock.monotonicMs());
    this.#deps.log.info({ 'node.id': nodeId, 'session.id': session.sessionId }, 'node registered');
    return session;
  }

  /** Stores a node as ready, with its description and address. */
  async markReady({ nodeId, addr, description }: Registration, signal: AbortSignal): Promise<void> {
    if (this.#facts.managers.length === 0) {
      throw new SwarmError(Code.UNAVAILABLE, 'the managers of the cluster are not known yet');
    }
    if (description !== undefined && encodedLength(NodeDescriptionSchema, description) > DESCRIPTION_BYTES_MAX) {
      throw invalid(`the description of node ${nodeId} is larger than ${DESCRIPTION_BYTES_MAX} bytes`);
    }
    this.registry.expect(nodeId, this.#deps.clock.monotonicMs());
    this.#deadlineChanged.notify();
    await orAborted(this.writers.node(nodeId, { state: NodeState.READY, message: '', addr, description }), signal);
  }

  /** Stores a node that closes as down. It comes before the statuses, so that no replacement is placed on it. */
  async close(nodeId: string, statuses: ReadonlyMap<string, TaskStatus>): Promise<void> {
    this.registry.takeDown(nodeId, this.#deps.clock.monotonicMs());
    this.#deadlineChanged.notify();
    this.#deps.log.info({ 'node.id': nodeId }, 'node has closed');
    const applied = this.writers.applied();
    await this.writers.batch([nodeId, ...statuses.keys()], (tx, id) => {
      const status = statuses.get(id);
      if (status === undefined) writeNodeUpdate(tx, nodeId, nodeUpdate(NodeState.DOWN, CLOSED_MESSAGE));
      else writeTaskStatus(tx, nodeId, id, status, applied);
    });
  }

  /** Throws Aborted once this leader has begun to stop. */
  assertRunning(): void {
    if (this.#stopping) throw dispatcherStopped();
  }

  #watchOptions(): WatchOptions {
    return {
      tables: ['task', 'node', 'cluster', 'volume', 'service'],
      commits: false,
      filter: (event) =>
        event.table === 'node' || event.table === 'cluster' || this.router.concerns(event) || this.news.concerns(event),
    };
  }

  async #followEvents(first: Subscription, signal: AbortSignal): Promise<void> {
    let subscription = first;
    try {
      while (true) {
        try {
          await this.#route(await subscription.next(signal), signal);
        } catch (error) {
          if (!isSwarmError(error, Code.RESOURCE_EXHAUSTED)) throw error;
          this.#deps.log.warn({}, 'store events were missed: comparing the assignments of every node');
          subscription[Symbol.dispose]();
          subscription = this.#resubscribe();
        }
      }
    } finally {
      subscription[Symbol.dispose]();
    }
  }

  #resubscribe(): Subscription {
    const [nodes, subscription] = this.#deps.store.viewAndWatch(
      (tx) => tx.find('node', by.all()),
      this.#watchOptions(),
    );
    const known = new Set(nodes.map(({ id }) => id));
    for (const { nodeId } of this.registry.sessions()) {
      if (!known.has(nodeId)) this.registry.remove(nodeId);
    }
    this.router.touchAll();
    this.news.readAll();
    this.#refreshFacts();
    for (const session of this.registry.sessions()) session.notify('session');
    return subscription;
  }

  async #route(events: readonly StoreEvent[], signal: AbortSignal): Promise<void> {
    const pace = new Pace(this.#deps.clock, signal);
    for (const event of events) {
      if (event.kind !== 'commit') this.#routeOne(event);
      if (pace.isDue()) await pace.rest();
    }
  }

  #routeOne(event: ObjectEvent): void {
    this.news.observe(event);
    switch (event.table) {
      case 'task':
        this.router.task(event);
        return;
      case 'volume':
        this.router.volume(event);
        return;
      case 'cluster':
        this.#refreshFacts();
        return;
      case 'node':
        if (event.kind === 'remove') this.registry.remove(event.object.id);
        else this.registry.sessionOf(event.object.id)?.notify('session');
        if (event.kind === 'update' && event.oldObject.role !== event.object.role) {
          this.registry.changeRole(event.object.id, this.#deps.clock.monotonicMs());
        }
        return;
      default:
        return;
    }
  }

  async #followManagers(signal: AbortSignal): Promise<void> {
    while (true) {
      await this.#factsChanged.wait(signal);
      this.#refreshFacts();
    }
  }

  #cluster(): Cluster | undefined {
    return this.#deps.store.view((tx) => tx.find('cluster', by.name(CLUSTER_NAME)))[0];
  }

  #refreshFacts(): void {
    const cluster = this.#cluster();
    this.registry.setPeriod(msFromDuration(cluster?.spec?.dispatcher?.heartbeatPeriod));
    const facts = currentFacts(cluster, this.#deps.managers.current(), this.#deps.securityRoot, this.news.current);
    const next = nextFacts(this.#facts, facts);
    if (next === this.#facts) return;
    this.#facts = next;
    for (const session of this.registry.sessions()) session.notify('session');
  }

  async #watchDeadlines(signal: AbortSignal): Promise<void> {
    const { clock } = this.#deps;
    while (true) {
      const dueMs = Math.max(clock.monotonicMs(), this.registry.wakeAtMs ?? Infinity);
      await this.#deadlineChanged.waitUntil(clock, dueMs === Infinity ? undefined : dueMs, signal);
      const lateMs = clock.monotonicMs() - dueMs;
      if (lateMs > STANDSTILL_MS) this.registry.expectAll(clock.monotonicMs());
      for (const { nodeId, unknown } of this.registry.takeExpired(clock.monotonicMs())) {
        this.#deps.log.info({ 'node.id': nodeId }, 'node is down');
        const message = unknown ? DOWN_UNKNOWN_MESSAGE : DOWN_MESSAGE;
        void this.writers.node(nodeId, nodeUpdate(NodeState.DOWN, message));
      }
      for (const nodeId of this.registry.takeOrphaned(clock.monotonicMs())) await this.#orphan(nodeId, signal);
    }
  }

  async #orphan(nodeId: string, signal: AbortSignal): Promise<void> {
    const tasks = this.#deps.store.view((tx) => tx.find('task', by.node(nodeId)));
    const applied = this.writers.applied();
    const ids = tasks.filter(isOnNode).map(({ id }) => id);
    const giveUp = this.writers.batch(ids, (tx, id) => {
      if (this.registry.sessionOf(nodeId) !== undefined) return;
      if (id === ids[0]) recordLostNode(tx, nodeId, tasks);
      writeTaskOrphaned(tx, nodeId, id, applied);
    });
    await orAborted(giveUp, signal).catch((error: unknown) => {
      signal.throwIfAborted();
      this.#deps.log.warn(
        { 'node.id': nodeId, error: errorText(error) },
        'cannot mark the tasks of a lost node as orphaned, will retry',
      );
      this.registry.addDown(nodeId, this.#deps.clock.monotonicMs(), ORPHAN_RETRY_MS);
    });
  }

  /**
   * A report is acknowledged when it is queued. If it cannot be written later, its node must register again: an agent
   * reports all its tasks whenever it registers.
   */
  #reportsLost(nodeIds: ReadonlySet<string>, error: SwarmError): void {
    this.#deps.log.warn(
      { nodes: nodeIds.size, error: error.message },
      'cannot store task reports: their nodes have to register again',
    );
    for (const nodeId of nodeIds) {
      this.registry.endSession(nodeId, new SwarmError(Code.ABORTED, 'reports could not be stored; register again'));
    }
  }

  /** Ends all sessions. Stores this and the pending reports, if this leader still can. */
  async #stop(writers: Promise<void>, finishWriting: () => void): Promise<void> {
    this.#stopping = true;
    for (const session of this.registry.sessions()) {
      session.end(new MustDisconnect());
      void this.writers.node(session.nodeId, nodeUpdate(NodeState.DISCONNECTED, DISCONNECTED_MESSAGE));
    }
    finishWriting();
    const waiting = new AbortController();
    await Promise.race([
      writers,
      sleep(this.#deps.clock, this.#settings.stopTimeoutMs, waiting.signal).catch(errorText),
    ]);
    waiting.abort(canceled('the wait'));
  }
}

function nodeUpdate(state: NodeState, message: string): NodeUpdate {
  return { state, message, addr: '', description: undefined };
}

/** Error for every call to a manager that does not lead. */
export function dispatcherStopped(): SwarmError {
  return new SwarmError(Code.ABORTED, 'dispatcher is stopped');
}
