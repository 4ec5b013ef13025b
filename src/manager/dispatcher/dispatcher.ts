import {
  create,
  Dispatcher as DispatcherService,
  durationFromMs,
  HeartbeatResponseSchema,
  Heartbeats,
  limitProblems,
  ProblemReports,
  TaskReports,
  UpdateTaskStatusResponseSchema,
  UpdateVolumeStatusResponseSchema,
  type AssignmentsMessage,
  type AssignmentsRequest,
  type HeartbeatRequest,
  type HeartbeatResponse,
  type NodeCopy,
  type ProblemReport,
  type ReportedProblem,
  type SessionMessage,
  type SessionRequest,
  type TasksMessage,
  type TasksRequest,
  type UpdateTaskStatusRequest,
  type UpdateTaskStatusResponse,
  type UpdateVolumeStatusRequest,
  type UpdateVolumeStatusResponse,
} from '../../api/index.js';
import { Code, orAborted, relay, SwarmError, untilAborted, within, type Component } from '../../base/index.js';
import { bindService, callingNode, type BoundService, type CallContext } from '../../rpc/index.js';
import { isTooOld, tooOldRefusal } from '../../specs/oldest-release.js';
import { AssignmentSet } from './assignment-set.js';
import { DependencyIndex } from './dependencies.js';
import { LeaderTerm, dispatcherStopped } from './leader-term.js';
import {
  DISPATCHER_DEFAULTS,
  type DispatcherDependencies,
  type DispatcherOptions,
  type DispatcherSettings,
} from './options.js';
import { machineOf, Presence } from './presence.js';
import { checkReports } from './status-check.js';
import { assignmentMessages, sessionMessages, taskMessages } from './streams.js';

/**
 * How long a registering node waits for this dispatcher to start. After an election, all nodes contact the new leader
 * at once, and a node that is refused waits longer than this before it retries.
 */
const BEGIN_WAIT_MS = 2_000;

type State =
  | { readonly kind: 'stopped' }
  /** Reading the nodes from the store; calls wait until this is done. */
  | { readonly kind: 'starting' }
  | { readonly kind: 'running'; readonly term: LeaderTerm };

/**
 * The leader's endpoint for agents. It registers nodes, monitors their heartbeats, sends them assignments and stores
 * their reports. It can run again after it has ended; until then, calls fail with Aborted.
 */
export class Dispatcher implements Component {
  readonly #settings: DispatcherSettings;
  readonly #deps: DispatcherDependencies;
  readonly #dependencyIndex = new DependencyIndex();
  #state: State = { kind: 'stopped' };
  #nextTerm = awaitedTerm();

  constructor(options: DispatcherOptions, deps: DispatcherDependencies) {
    this.#settings = { ...DISPATCHER_DEFAULTS, ...options };
    this.#deps = deps;
  }

  /** Number of agent sessions; 0 if this manager is not the leader. */
  get sessionCount(): number {
    return this.#state.kind === 'running' ? [...this.#state.term.registry.sessions()].length : 0;
  }

  /** The reports of the nodes that have network problems, by node id; none if this manager is not the leader. */
  networkProblems(): ReadonlyMap<string, ProblemReport> {
    const reports = new Map<string, ProblemReport>();
    if (this.#state.kind !== 'running') return reports;
    for (const { nodeId, problemReport } of this.#state.term.registry.sessions()) {
      if (problemReport !== undefined && problemReport.total > 0) reports.set(nodeId, problemReport);
    }
    return reports;
  }

  networkProblemsOf(nodeId: string): readonly ReportedProblem[] {
    if (this.#state.kind !== 'running') return [];
    return this.#state.term.registry.sessionOf(nodeId)?.problemReport?.problems ?? [];
  }

  /** The machines that were refused as copies of nodes, and still call; none if this manager is not the leader. */
  copies(): readonly NodeCopy[] {
    return this.#state.kind === 'running' ? this.#state.term.copies.list(this.#deps.clock.monotonicMs()) : [];
  }

  service(): BoundService {
    return bindService(DispatcherService, {
      session: (request, context) => this.#session(request, context),
      heartbeat: (request, context) => this.#heartbeat(request, context),
      updateTaskStatus: (request, context) => this.#updateTaskStatus(request, context),
      updateVolumeStatus: (request, context) => this.#updateVolumeStatus(request, context),
      tasks: (request, context) => this.#tasks(request, context),
      assignments: (request, context) => this.#assignments(request, context),
    });
  }

  /** Heartbeats on calls that stay open. */
  heartbeats(): BoundService {
    const beat = this.#beat.bind(this);
    return bindService(Heartbeats, {
      beat: (requests, context) => this.#answerEach(requests, context, beat),
    });
  }

  /** Task reports on calls that stay open. */
  taskReports(): BoundService {
    const take = this.#takeReports.bind(this);
    return bindService(TaskReports, {
      report: (requests, context) => this.#answerEach(requests, context, take),
      reportClose: async ({ sessionId, updates }, context) => {
        const term = await this.#running(context.signal);
        const { nodeId } = term.registry.session(callingNode(context), sessionId);
        const { valid } = this.#deps.store.view((tx) => checkReports(nodeId, updates, tx));
        await term.close(nodeId, new Map(valid.map(({ taskId, status }) => [taskId, status])));
        return {};
      },
    });
  }

  problemReports(): BoundService {
    return bindService(ProblemReports, {
      reportProblems: async ({ sessionId, sequence, problems, total }, context) => {
        const { registry } = await this.#running(context.signal);
        const session = registry.session(callingNode(context), sessionId);
        if (sequence < (session.problemReport?.sequence ?? 0n)) return {};
        session.problemReport = {
          sequence,
          problems: limitProblems(problems),
          total: Math.max(total, problems.length),
        };
        return {};
      },
      reportCopy: async ({ hostname }, context) => {
        const { copies } = await this.#running(context.signal);
        const now = { monotonicMs: this.#deps.clock.monotonicMs(), wallMs: this.#deps.clock.nowMs() };
        copies.report(callingNode(context), machineOf(this.#callerIp(context), hostname), now);
        return {};
      },
    });
  }

  async run(signal: AbortSignal): Promise<void> {
    if (this.#state.kind !== 'stopped') {
      throw new SwarmError(Code.FAILED_PRECONDITION, 'dispatcher is already running');
    }
    const term = new LeaderTerm(this.#settings, this.#deps);
    const awaited = this.#nextTerm;
    this.#state = { kind: 'starting' };
    try {
      const subscription = await term.start(signal);
      this.#state = { kind: 'running', term };
      awaited.resolve(term);
      await term.run(subscription, signal);
    } catch (error) {
      if (!signal.aborted) throw error;
    } finally {
      this.#state = { kind: 'stopped' };
      this.#nextTerm = awaitedTerm();
      awaited.reject(dispatcherStopped());
    }
  }

  async *#session(request: SessionRequest, context: CallContext): AsyncGenerator<SessionMessage, void, undefined> {
    const term = await this.#soonRunning(context.signal);
    const nodeId = callingNode(context);
    if (isTooOld(request)) throw tooOldRefusal(`node ${request.description?.hostname || nodeId}`);
    const registration = { nodeId, addr: this.#callerIp(context), description: request.description };
    const machine = machineOf(registration.addr, request.description?.hostname);
    term.refuseSecondMachine(nodeId, machine);
    let session = request.sessionId === '' ? undefined : term.registry.sessionOf(nodeId);
    if (session?.sessionId === request.sessionId) await term.markReady(registration, context.signal);
    else session = await term.register(registration, context.signal);
    // The node may resume through a manager that forwards no reports, and could then never withdraw this one.
    session.problemReport = undefined;
    using stream = session.open('session', context.signal);
    session.presence = new Presence(machine, stream.signal, this.#deps.clock.monotonicMs(), term.registry.periodMs);
    term.news.checkNode(nodeId);
    try {
      yield* sessionMessages(session, stream, this.#deps.store, term.facts);
    } finally {
      term.news.checkNode(nodeId);
    }
  }

  async #heartbeat(request: HeartbeatRequest, context: CallContext): Promise<HeartbeatResponse> {
    return this.#beat(await this.#running(context.signal), request, context);
  }

  /** The call ends with the term in which it began. */
  #answerEach<I, O>(
    requests: AsyncIterable<I>,
    context: CallContext,
    answer: (term: LeaderTerm, request: I, context: CallContext) => O,
  ): AsyncIterable<O> {
    let term: LeaderTerm;
    return relay({
      open: async () => {
        term = await this.#running(context.signal);
        return untilAborted(requests, context.signal);
      },
      pass: (request) => {
        term.assertRunning();
        return answer(term, request, context);
      },
    });
  }

  #beat(term: LeaderTerm, request: HeartbeatRequest, context: CallContext): HeartbeatResponse {
    const periodMs = term.registry.beat(callingNode(context), request.sessionId, this.#deps.clock.monotonicMs());
    return create(HeartbeatResponseSchema, { period: durationFromMs(periodMs) });
  }

  async #updateTaskStatus(request: UpdateTaskStatusRequest, context: CallContext): Promise<UpdateTaskStatusResponse> {
    return this.#takeReports(await this.#running(context.signal), request, context);
  }

  /** Acknowledges reports once they are queued. `LeaderTerm` handles those that are lost later. */
  #takeReports(term: LeaderTerm, request: UpdateTaskStatusRequest, context: CallContext): UpdateTaskStatusResponse {
    const nodeId = callingNode(context);
    term.registry.session(nodeId, request.sessionId);
    const { valid, ignored } = this.#deps.store.view((tx) => checkReports(nodeId, request.updates, tx));
    for (const { taskId, status } of valid) term.writers.task(taskId, { nodeId, status });
    if (valid.length < request.updates.length) {
      this.#deps.log.debug({ 'node.id': nodeId, ...ignored }, 'ignored task reports');
    }
    return create(UpdateTaskStatusResponseSchema);
  }

  async #updateVolumeStatus(
    request: UpdateVolumeStatusRequest,
    context: CallContext,
  ): Promise<UpdateVolumeStatusResponse> {
    const term = await this.#running(context.signal);
    const nodeId = callingNode(context);
    term.registry.session(nodeId, request.sessionId);
    const { updates } = request;
    if (updates.some(({ id }) => id === '')) {
      throw new SwarmError(Code.INVALID_ARGUMENT, 'updates: id of a volume must be provided');
    }
    const unpublished = this.#deps.store.view((tx) =>
      updates.filter((update) => update.unpublished && tx.get('volume', update.id) !== undefined),
    );
    for (const { id } of unpublished) term.writers.volumeUnpublished(id, nodeId);
    return create(UpdateVolumeStatusResponseSchema);
  }

  async *#assignments(
    request: AssignmentsRequest,
    context: CallContext,
  ): AsyncGenerator<AssignmentsMessage, void, undefined> {
    const term = await this.#running(context.signal);
    const session = term.registry.session(callingNode(context), request.sessionId);
    using stream = session.open('assignments', context.signal);
    const recheck = (taskId: string): void => {
      set.touchTask(taskId);
      stream.wakeUp.notify();
    };
    const { taskEditor, isForTasks } = this.#deps;
    const set = new AssignmentSet(session.nodeId, this.#dependencyIndex, taskEditor?.(recheck), isForTasks);
    using _route = term.router.add({ set, stream });
    const { messageChangesMax: changesMax, messageBytesMax: bytesMax } = this.#settings;
    yield* assignmentMessages(set, stream, this.#deps, { changesMax, bytesMax });
  }

  async *#tasks(request: TasksRequest, context: CallContext): AsyncGenerator<TasksMessage, void, undefined> {
    const term = await this.#running(context.signal);
    const session = term.registry.session(callingNode(context), request.sessionId);
    using stream = session.open('tasks', context.signal);
    const set = new AssignmentSet(session.nodeId, this.#dependencyIndex);
    using _route = term.router.add({ set, stream });
    yield* taskMessages(set, stream, this.#deps.store);
  }

  async #soonRunning(signal: AbortSignal): Promise<LeaderTerm> {
    if (this.#state.kind !== 'stopped') return this.#running(signal);
    try {
      return await within(this.#deps.clock, BEGIN_WAIT_MS, signal, () => this.#nextTerm.promise);
    } catch {
      signal.throwIfAborted();
      throw dispatcherStopped();
    }
  }

  async #running(signal: AbortSignal): Promise<LeaderTerm> {
    switch (this.#state.kind) {
      case 'stopped':
        throw dispatcherStopped();
      case 'starting':
        return orAborted(this.#nextTerm.promise, signal);
      case 'running':
        this.#state.term.assertRunning();
        return this.#state.term;
    }
  }

  /** The caller's IP address without port; this manager's own address for calls from its own node. */
  #callerIp(context: CallContext): string {
    const addr = context.remoteAddr === '' ? (this.#deps.selfAddr?.() ?? '') : context.remoteAddr;
    return hostOf(addr);
  }
}

function awaitedTerm(): PromiseWithResolvers<LeaderTerm> {
  const awaited = Promise.withResolvers<LeaderTerm>();
  // Avoids an unhandled rejection, as usually no call waits.
  awaited.promise.catch(dispatcherStopped);
  return awaited;
}

/**
 * The host in `host:port`, without the brackets of IPv6 addresses and the prefix of IPv4-mapped ones; empty if there is
 * none.
 */
export function hostOf(addr: string): string {
  const colon = addr.lastIndexOf(':');
  if (colon <= 0) return '';
  return addr
    .slice(0, colon)
    .replace(/^\[(.*)\]$/, '$1')
    .replace(/^::ffff:(?=\d+\.)/i, '');
}
