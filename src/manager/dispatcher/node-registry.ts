import { Code, invalid, SwarmError, newId, type Random } from '../../base/index.js';
import { Deadlines, type Deadline } from './deadlines.js';
import { NodeSession } from './node-session.js';
import type { DispatcherSettings } from './options.js';

/** Registrations in quick succession that are accepted. Source: SwarmKit. */
const QUICK_REGISTRATIONS_MAX = 3;

/**
 * Factor for the grace period of nodes that must first find the new leader, and of nodes whose role changes: a stock
 * engine needs up to twenty seconds to stop its manager and reconnect.
 */
const LONG_GRACE_FACTOR = 2;

/** Maximum epsilon as a share of the period, so that no period is zero or negative. */
const EPSILON_RATIO_MAX = 0.1;

/**
 * Heartbeats are due at multiples of this time, in milliseconds. Answering many together costs a fraction of waking up
 * for each.
 */
const HEARTBEAT_STEP_MS = 100;

/** A node without a heartbeat for too long. */
export interface ExpiredNode {
  readonly nodeId: string;
  /** Whether it has not registered since this leader started. */
  readonly unknown: boolean;
}

interface TrackedNode {
  /** Undefined until the node registers with this leader, and after its session was ended. */
  session: NodeSession | undefined;
  /** Whether the node has registered since this leader started. */
  registered: boolean;
  /** The node does not time out before this time, whatever its last heartbeat. */
  graceUntilMs: number;
  /** When the node times out. */
  readonly deadline: Deadline;
}

/**
 * The nodes that this leader expects to hear from: sessions, heartbeats, registration limits, and when to orphan the
 * tasks of nodes that are down. Pure: all `nowMs` come from one monotonic clock.
 */
export class NodeRegistry {
  readonly #nodes = new Map<string, TrackedNode>();
  readonly #heartbeats = new Deadlines();
  readonly #orphanings = new Deadlines();
  readonly #registrations = new Map<string, { count: number; lastMs: number }>();
  readonly #settings: DispatcherSettings;
  readonly #random: Random;
  #periodMs: number;

  constructor(settings: DispatcherSettings, random: Random) {
    this.#settings = settings;
    this.#random = random;
    this.#periodMs = settings.heartbeatPeriodMs;
  }

  /** The nominal heartbeat period. */
  get periodMs(): number {
    return this.#periodMs;
  }

  /** Sets the nominal heartbeat period; undefined or not positive means the default. */
  setPeriod(periodMs: number | undefined): void {
    this.#periodMs = periodMs !== undefined && periodMs > 0 ? periodMs : this.#settings.heartbeatPeriodMs;
  }

  /** Expects a node that was known before this leader started, with the longer grace period. */
  addUnknown(nodeId: string, nowMs: number): void {
    this.#heartbeats.move(this.#track(nodeId, false).deadline, nowMs + this.#longGraceMs());
  }

  /**
   * Expects a node from now on, with the usual grace period. Call this before the node is stored as ready: a node that
   * disappears at that moment is then still found to be down, and one that had almost timed out is not.
   */
  expect(nodeId: string, nowMs: number): void {
    this.#orphanings.delete(nodeId);
    this.#extend(this.#nodes.get(nodeId) ?? this.#track(nodeId, true), nowMs);
  }

  /** Gives a node whose role has changed the longer grace period once. */
  changeRole(nodeId: string, nowMs: number): void {
    const node = this.#nodes.get(nodeId);
    if (node === undefined) return;
    node.graceUntilMs = nowMs + this.#longGraceMs();
    this.#extend(node, nowMs);
  }

  /** Restarts the grace period of every node. */
  expectAll(nowMs: number): void {
    for (const [nodeId, node] of this.#nodes) {
      if (node.registered) this.#extend(node, nowMs);
      else this.addUnknown(nodeId, nowMs);
    }
  }

  /** Counts a registration and expects the node. Returns an error if too many arrive in quick succession. */
  admit(nodeId: string, nowMs: number): SwarmError | undefined {
    const last = this.#registrations.get(nodeId);
    const quick = last !== undefined && nowMs - last.lastMs < this.#settings.rateLimitPeriodMs;
    const count = quick ? last.count + 1 : 1;
    if (quick && count > QUICK_REGISTRATIONS_MAX) {
      return new SwarmError(Code.UNAVAILABLE, `node ${nodeId} exceeded rate limit count of registrations`, {
        details: { 'node.id': nodeId },
      });
    }
    this.#registrations.set(nodeId, { count, lastMs: nowMs });
    this.expect(nodeId, nowMs);
    return undefined;
  }

  /** Whether the node has a session or is registering, and has not timed out since. */
  isExpected(nodeId: string): boolean {
    return this.#nodes.has(nodeId);
  }

  /** Opens a new session. The node's previous one ends as invalid. */
  open(nodeId: string, nowMs: number): NodeSession {
    const node = this.#nodes.get(nodeId) ?? this.#track(nodeId, true);
    node.session?.end(sessionInvalid());
    const session = new NodeSession(nodeId, newId(this.#random));
    node.session = session;
    node.registered = true;
    this.expect(nodeId, nowMs);
    return session;
  }

  /** The node's session; NotFound when the node is not registered, InvalidArgument when its session has another id. */
  session(nodeId: string, sessionId: string): NodeSession {
    return validSession(this.#registeredNode(nodeId), sessionId);
  }

  /** The node's session, whatever its id. */
  sessionOf(nodeId: string): NodeSession | undefined {
    return this.#nodes.get(nodeId)?.session;
  }

  *sessions(): Generator<NodeSession> {
    for (const { session } of this.#nodes.values()) {
      if (session !== undefined) yield session;
    }
  }

  /** Records a heartbeat. Returns the time until the next one is expected, in ms. */
  beat(nodeId: string, sessionId: string, nowMs: number): number {
    const node = this.#registeredNode(nodeId);
    validSession(node, sessionId);
    const periodMs = this.#extend(node, nowMs);
    node.session?.presence?.beat(nowMs, periodMs);
    return periodMs;
  }

  /** Ends the node's session, so that it registers again. It must still do so within its grace period. */
  endSession(nodeId: string, reason: SwarmError): void {
    const node = this.#nodes.get(nodeId);
    node?.session?.end(reason);
    if (node !== undefined) node.session = undefined;
  }

  /** Forgets a node that no longer exists. */
  remove(nodeId: string): void {
    this.#nodes.get(nodeId)?.session?.end(notRegistered());
    this.#nodes.delete(nodeId);
    this.#heartbeats.delete(nodeId);
    this.#orphanings.delete(nodeId);
    this.#registrations.delete(nodeId);
  }

  /** Starts the time after which the tasks of a node that is down are orphaned. */
  addDown(nodeId: string, nowMs: number, delayMs: number = this.#settings.orphanAfterMs): void {
    this.#orphanings.set(nodeId, nowMs + delayMs);
  }

  /**
   * Removes and returns the nodes that sent no heartbeat within their grace period. Ends their sessions; the nodes
   * count as down.
   */
  takeExpired(nowMs: number): readonly ExpiredNode[] {
    return this.#heartbeats.takeDue(nowMs).map((nodeId) => this.takeDown(nodeId, nowMs));
  }

  /** Ends the node's session. It counts as down from now on. */
  takeDown(nodeId: string, nowMs: number): ExpiredNode {
    const node = this.#nodes.get(nodeId);
    node?.session?.end(notRegistered());
    this.#nodes.delete(nodeId);
    this.#heartbeats.delete(nodeId);
    this.addDown(nodeId, nowMs);
    return { nodeId, unknown: node?.registered !== true };
  }

  /** Removes and returns the nodes that have been down for so long that their tasks are orphaned. */
  takeOrphaned(nowMs: number): readonly string[] {
    return this.#orphanings.takeDue(nowMs);
  }

  /** When to check for expired and orphaned nodes next; undefined if there is nothing to check. */
  get wakeAtMs(): number | undefined {
    const heartbeat = this.#heartbeats.wakeAtMs ?? Number.POSITIVE_INFINITY;
    const earliest = Math.min(heartbeat, this.#orphanings.wakeAtMs ?? Number.POSITIVE_INFINITY);
    return earliest === Number.POSITIVE_INFINITY ? undefined : earliest;
  }

  #track(nodeId: string, registered: boolean): TrackedNode {
    const deadline = this.#heartbeats.set(nodeId, Number.POSITIVE_INFINITY);
    const node = { session: undefined, registered, graceUntilMs: 0, deadline };
    this.#nodes.set(nodeId, node);
    return node;
  }

  #registeredNode(nodeId: string): TrackedNode {
    const node = this.#nodes.get(nodeId);
    if (node === undefined) throw notRegistered();
    return node;
  }

  #extend({ deadline, graceUntilMs }: TrackedNode, nowMs: number): number {
    const periodMs = this.#inStep(this.#choosePeriodMs(), nowMs);
    this.#heartbeats.move(deadline, Math.max(nowMs + periodMs * this.#settings.graceMultiplier, graceUntilMs));
    return periodMs;
  }

  #longGraceMs(): number {
    return this.#choosePeriodMs() * this.#settings.graceMultiplier * LONG_GRACE_FACTOR;
  }

  get #epsilonMs(): number {
    return Math.min(this.#settings.heartbeatEpsilonMs, this.#periodMs * EPSILON_RATIO_MAX);
  }

  #choosePeriodMs(): number {
    return this.#periodMs + (this.#random.float() * 2 - 1) * this.#epsilonMs;
  }

  /** Lets a period end on a step. It moves towards the nominal period, so that it stays within the epsilon. */
  #inStep(periodMs: number, nowMs: number): number {
    if (this.#epsilonMs < HEARTBEAT_STEP_MS) return periodMs;
    const round = periodMs > this.#periodMs ? Math.floor : Math.ceil;
    return round((nowMs + periodMs) / HEARTBEAT_STEP_MS) * HEARTBEAT_STEP_MS - nowMs;
  }
}

function validSession({ session }: TrackedNode, sessionId: string): NodeSession {
  if (session === undefined || sessionId === '' || session.sessionId !== sessionId) throw sessionInvalid();
  return session;
}

function notRegistered(): SwarmError {
  return new SwarmError(Code.NOT_FOUND, 'node not registered');
}

function sessionInvalid(): SwarmError {
  return invalid('session invalid');
}
