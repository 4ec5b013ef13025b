import { equals } from '@bufbuild/protobuf';

import {
  AssignmentsMessage_Type,
  NodeDescriptionSchema,
  TaskState,
  type AssignmentsMessage,
  type EncryptionKey,
  type Node,
  type NodeDescription,
  type NodeTLSInfo,
  type SessionMessage,
} from '../api/index.js';
import {
  aborted,
  backOffMs,
  canceled,
  Code,
  errorText,
  isSwarmError,
  LinkedController,
  NEVER,
  nextOnGrid,
  runTogether,
  sleep,
  SwarmError,
  WakeUp,
  type Component,
} from '../base/index.js';
import type { CsiPlugins } from '../rpc/index.js';
import { abilityLabels, PROTOCOL_LEVEL, HOOKS_ABILITY } from '../specs/abilities.js';
import { NetworkAttachments } from './attachments.js';
import { clearNode } from './clear-node.js';
import { CopyMark, saysCopy, type CopyMarkDeps } from './copy-mark.js';
import type { AgentDatabase } from './database.js';
import { RPC_TIMEOUT_MS, callWithin } from './deadline.js';
import { TemporaryError } from './exec/index.js';
import { Farewell } from './farewell.js';
import { createFeatures, type FeatureDeps, type FeatureOptions } from './feature-parts.js';
import { GossipSeeds } from './gossip-seeds.js';
import { Journal } from './journal.js';
import { Leftovers } from './leftovers.js';
import { LogSubscriptions } from './log-publisher.js';
import { ProblemReporter } from './problem-reporter.js';
import { OBSERVATION_WEIGHT } from './remotes.js';
import { Reporter } from './reporter.js';
import { DispatcherSession, type ManagerConnection, type SessionHandlers } from './session.js';
import { sameNode } from './task-equality.js';
import { statusOf } from './task-manager.js';
import { Worker, type TaskSteps } from './worker.js';

/** Wait between sessions after failures: up to 100, 300, 700 ms and so on. Source: SwarmKit. */
const SESSION_BACK_OFF = { baseMs: -100, factorMs: 200, maxMs: 8_000 };
/** Period between checks whether the node's description has changed, in milliseconds. Source: SwarmKit. */
const DESCRIPTION_PERIOD_MS = 20_000;
/**
 * Failed attempts in a row to reach the executor before the node ends its session, so that managers reschedule its
 * tasks. A mere restart of the engine is shorter.
 */
const ABSENCES_MAX = 2;
/** Timeout for the executor's answer, in milliseconds. */
const DESCRIBE_TIMEOUT_MS = 20_000;

export interface AgentOptions extends FeatureOptions {
  /** Name shown instead of the executor's. Empty or absent: the executor's name. */
  readonly hostname?: string;
  /** Fail when the very first session meets an untrusted certificate: the node is joining the wrong cluster. */
  readonly certificateErrorsAreFatal?: boolean;
}

/** The agent closes none of these, except the channels of its connections. */
export interface AgentDeps extends FeatureDeps, Pick<CopyMarkDeps, 'copyFile' | 'onCopy'> {
  /**
   * Opens a connection to a manager, with a fresh channel for each session. The signal aborts when that takes too long.
   */
  readonly connect: (signal: AbortSignal) => Promise<ManagerConnection> | ManagerConnection;
  readonly database: AgentDatabase;
  /** Receives each session message in order: managers, node, network keys and root CA. */
  readonly onSessionMessage: (message: SessionMessage) => void;
  /** CSI plugins of this machine, for cluster volumes. Absent: none. */
  readonly csiPlugins?: CsiPlugins;
  /**
   * Called after a failed session, in case the node has missed the end of a root rotation. `caught-up`: it trusts
   * managers now that it did not trust before. `behind`: it still does not, and must ask again.
   */
  readonly catchUpWithRoot?: (signal: AbortSignal) => Promise<'up-to-date' | 'behind' | 'caught-up'>;
  readonly onSessionFailed?: (error: unknown) => void;
  /** On a manager, the addresses of other nodes, `host:port`. */
  readonly otherNodes?: () => readonly string[];
  /** Further engine labels for this node's description. */
  readonly labels?: () => Readonly<Record<string, string>>;
  /** Facts about this node's certificate, for its description. */
  readonly tlsInfo?: () => NodeTLSInfo | undefined;
}

export interface AgentFigures {
  readonly isRegistered: boolean;
  /** Status reports that wait to be sent. */
  readonly reportsWaiting: number;
  readonly networkProblems: number;
  /** Undefined on a node without images. */
  readonly removedImages?: number | undefined;
  /** The state of each task on this node. */
  readonly states: readonly TaskState[];
}

/** Runs the tasks that managers assign to this node, and reports their status. */
export class Agent implements Component {
  /** Resolves when the first session has begun. Rejects when the agent ends before that. */
  readonly ready: Promise<void>;
  /** Attaches containers without a service to networks of the swarm. */
  readonly attachments: NetworkAttachments;
  readonly features: ReturnType<typeof createFeatures>;
  #resolveReady!: () => void;
  #rejectReady!: (reason: unknown) => void;
  #wasReady = false;
  /** Set once this node is known to be removed from its swarm. */
  #removal: { readonly nodeId: string; readonly cleared: PromiseWithResolvers<void> } | undefined;
  #description: NodeDescription | undefined;
  /** Failed attempts in a row to reach the executor. */
  #absences = 0;
  #session: LinkedController | undefined;
  #registered = false;
  #sessionId = '';
  #node: Node | undefined;
  #keys: readonly EncryptionKey[] = [];
  /** Addresses of the managers, sorted and joined. */
  #managers = '';
  #news: SessionMessage | undefined;
  readonly #newsWakeUp = new WakeUp();
  readonly #describeWakeUp = new WakeUp();
  /** Sessions in a row that failed before they had registered. */
  #failures = 0;
  readonly #options: AgentOptions;
  readonly #deps: AgentDeps;
  readonly #worker: Worker;
  readonly #journal: Journal;
  readonly #reporter: Reporter;
  readonly #problems: ProblemReporter;
  readonly #copy: CopyMark;
  readonly #logs: LogSubscriptions;
  readonly #leftovers: Leftovers;
  readonly #farewell: Farewell;

  constructor(options: AgentOptions, deps: AgentDeps) {
    this.#options = options;
    this.#deps = { ...deps, log: deps.log.child({ module: 'agent' }) };
    this.ready = new Promise((resolve, reject) => {
      this.#resolveReady = resolve;
      this.#rejectReady = reject;
    });
    this.ready.catch(() => undefined);
    const { clock, executor, database, log } = this.#deps;
    this.#reporter = new Reporter({ clock, log });
    this.#problems = new ProblemReporter(this.#deps);
    this.#copy = new CopyMark(this.#deps);
    this.#journal = new Journal({
      database,
      clock,
      log,
      onStatus: (taskId, status) => this.#reporter.report(taskId, status, this.#worker.isPassing(taskId, status)),
      onTask: (taskId) => this.#worker.stored(taskId),
    });
    this.features = createFeatures(options, this.#deps, (steps) => this.#createWorker(steps));
    this.#worker = this.features.worker;
    this.attachments = new NetworkAttachments({ worker: this.#worker, clock, log });
    this.#logs = new LogSubscriptions({ worker: this.#worker, log });
    this.#leftovers = new Leftovers({ executor, worker: this.#worker, clock, log });
    const sessionId = (): string | undefined => (this.#registered ? this.#sessionId : undefined);
    this.#farewell = new Farewell({ ...this.#deps, sessionId });
  }

  #createWorker(steps: TaskSteps): Worker {
    const { clock, executor, csiPlugins, log } = this.#deps;
    return new Worker({
      steps,
      executor,
      journal: this.#journal,
      clock,
      log,
      describe: () => this.#description,
      ...(csiPlugins === undefined ? {} : { csiPlugins }),
      onVolumeUnpublished: (volumeId) => this.#reporter.reportUnpublished(volumeId),
      onVolumeAssigned: (volumeId) => this.#reporter.withdrawUnpublished(volumeId),
      onTaskEnded: (task) => this.attachments.release(task),
      onTaskRemoved: (taskId) => this.#reporter.forget(taskId),
    });
  }

  figures(): AgentFigures {
    const states = [...this.#worker.tasks()].map(({ task }) => statusOf(task)?.state ?? TaskState.NEW);
    const networkProblems = this.#deps.executor.networkProblems?.current.length ?? 0;
    return {
      isRegistered: this.#registered,
      reportsWaiting: this.#reporter.waiting,
      networkProblems,
      removedImages: this.features.cleaner?.removedImages,
      states,
    };
  }

  /**
   * Runs until the signal aborts; the tasks keep running after that, unless the executor `endsTasks`. Throws when the database cannot be read or, with
   * `certificateErrorsAreFatal`, when the first manager is not trusted.
   */
  async run(signal: AbortSignal): Promise<void> {
    try {
      await this.#describeAtLast(signal);
      await this.features.cleaner?.open();
      await this.#copy.load();
      const stored = await this.#deps.database.load();
      await this.#worker.init(this.#copy.isSet ? stored.map((one) => ({ ...one, assigned: false })) : stored, signal);
      const { endsTasks = false } = this.#deps.executor;
      await runTogether(endsTasks ? NEVER : signal, [
        ...(endsTasks ? [(inner: AbortSignal) => this.#endTasksAfter(signal, inner)] : []),
        (inner) => this.#journal.run(inner),
        (inner) => this.#worker.volumes.run(inner),
        (inner) => this.#sessions(inner),
        (inner) => this.#watchDescription(inner),
        (inner) => this.#takeNews(inner),
        (inner) => this.#leftovers.run(inner),
        this.features.keepLogs,
        this.features.watchLabels(() => this.checkDescription()),
      ]);
    } catch (error) {
      this.#rejectReady(error);
      if (!signal.aborted) throw error;
    } finally {
      await Promise.all([this.features.logs?.close(), this.#worker.close()]);
      await this.features.cleaner?.close();
    }
    this.#rejectReady(canceled('the agent'));
  }

  /** The session goes on during the grace periods, so that no replacement starts while its task still runs. */
  async #endTasksAfter(stop: AbortSignal, signal: AbortSignal): Promise<void> {
    using either = new LinkedController(stop, signal);
    await aborted(either.signal);
    signal.throwIfAborted();
    const statuses = await this.#worker.close();
    if (this.#wasReady && this.#removal === undefined) await this.#farewell.say(statuses);
    for (const [taskId, status] of statuses) this.#journal.putStatus(taskId, status);
    stop.throwIfAborted();
  }

  /** Checks at once whether the node's description has changed, for example after a new certificate. */
  checkDescription(): void {
    this.#describeWakeUp.notify();
  }

  /** Ends the session, and begins the next one at once. */
  startNewSession(): void {
    this.#session?.abort(canceled('the former session'));
  }

  /**
   * Call it when the node was removed from its swarm. The agent begins no more sessions. Resolves when it has removed
   * all tasks and networks, and never if it ends before that.
   */
  clear(nodeId: string): Promise<void> {
    this.#removal ??= { nodeId, cleared: Promise.withResolvers() };
    this.#session?.abort(canceled('the session of a removed node'));
    return this.#removal.cleared.promise;
  }

  /**
   * Call it before the node leaves its swarm. If it has cluster volumes, this clears it as after a removal: the storage
   * will detach them, which must not happen under a mounted file system.
   */
  async unpublishVolumes(nodeId: string): Promise<void> {
    if (this.#worker.volumes.hasVolumes) await this.clear(nodeId);
  }

  async #sessions(signal: AbortSignal): Promise<void> {
    while (!this.#copy.isSet && this.#removal === undefined) {
      signal.throwIfAborted();
      if (this.#absences >= ABSENCES_MAX) await this.#describeAtLast(signal);
      const waitMs = backOffMs(this.#failures, SESSION_BACK_OFF, this.#deps.random);
      if (waitMs > 0) await sleep(this.#deps.clock, waitMs, signal);
      if (this.#removal !== undefined) break;
      using life = new LinkedController(signal);
      this.#session = life;
      this.#registered = false;
      try {
        await this.#runSession(life.signal);
      } catch (error) {
        signal.throwIfAborted();
        if (this.#farewell.isSaid !== undefined && (await this.#farewell.isSaid)) return aborted(signal);
        if (saysCopy(error)) await this.#copy.set(error);
        if (life.signal.aborted || saysCopy(error)) continue;
        const root = await this.#deps.catchUpWithRoot?.(signal);
        if (root === 'caught-up') continue;
        if (root !== 'behind' && this.#isFatal(error)) throw error;
        this.#deps.onSessionFailed?.(error);
        this.#failures++;
        this.#deps.log.warn(
          {
            'session.id': this.#sessionId,
            error: errorText(error),
            'backoff.ms': backOffMs(this.#failures, SESSION_BACK_OFF),
          },
          'session failed',
        );
      }
    }
    if (this.#removal !== undefined) {
      // Further news would start the networks again.
      this.#news = undefined;
      await clearNode(this.#removal.nodeId, { ...this.#deps, worker: this.#worker }, signal);
      this.#removal.cleared.resolve();
      return aborted(signal);
    }
    await this.#worker.assign([], signal);
    return this.#copy.report(this.#description?.hostname ?? '', signal);
  }

  #isFatal(error: unknown): boolean {
    return !this.#wasReady && this.#options.certificateErrorsAreFatal === true && isCertificateError(error);
  }

  async #runSession(signal: AbortSignal): Promise<void> {
    const description = this.#description;
    if (description === undefined)
      throw new SwarmError(
        Code.FAILED_PRECONDITION,
        'this node has no description yet, because its executor did not answer',
      );
    const connection = await callWithin(this.#deps.clock, RPC_TIMEOUT_MS, signal, async (limited) =>
      this.#deps.connect(limited.signal),
    );
    const { channel } = connection;
    const handlers: SessionHandlers = {
      onRegistered: (sessionId) => this.#onRegistered(sessionId, connection),
      onMessage: (message) => this.#onMessage(message),
      onAssignments: (message, inner) => this.#onAssignments(message, inner),
      beside: [
        (sessionId, inner) => this.#reporter.run({ channel, sessionId }, inner),
        (_sessionId, inner) => this.#logs.run(channel, inner),
        (_sessionId, inner) => this.attachments.run(channel, inner),
        ...this.features.inSession(connection),
        (sessionId, inner) => this.#problems.run(channel, sessionId, inner),
      ],
    };
    try {
      await new DispatcherSession(channel, handlers, this.#deps).run(description, this.#sessionId, signal);
    } catch (error) {
      if (!signal.aborted) connection.observe(-OBSERVATION_WEIGHT);
      throw error;
    } finally {
      channel.close();
    }
  }

  #onRegistered(sessionId: string, connection: ManagerConnection): void {
    this.#sessionId = sessionId;
    this.#registered = true;
    this.#failures = 0;
    connection.observe(OBSERVATION_WEIGHT);
    this.#deps.log.info({ 'session.id': sessionId, addr: connection.addr }, 'registered with a manager');
    for (const { task } of this.#worker.tasks()) this.#reporter.report(task.id, statusOf(task));
    this.#wasReady = true;
    this.#resolveReady();
  }

  #onMessage(message: SessionMessage): void {
    this.#deps.onSessionMessage(message);
    this.#news = message;
    this.#newsWakeUp.notify();
  }

  async #onAssignments(message: AssignmentsMessage, signal: AbortSignal): Promise<void> {
    switch (message.type) {
      case AssignmentsMessage_Type.COMPLETE:
        await this.#worker.assign(message.changes, signal);
        this.#leftovers.check(this.#news?.node?.id ?? '');
        return this.features.onAssignments();
      case AssignmentsMessage_Type.INCREMENTAL:
        await this.#worker.update(message.changes, signal);
        return this.features.onAssignments();
      default:
        this.#deps.log.warn({ type: message.type }, 'ignored assignments of a kind that this version does not know');
    }
  }

  /** Passes the managers, the node, the network keys and the network news of the newest session message to the executor. */
  async #takeNews(signal: AbortSignal): Promise<never> {
    const { clock, otherNodes } = this.#deps;
    const seeds = new GossipSeeds(otherNodes);
    for (;;) {
      await this.#newsWakeUp.waitUntil(clock, seeds.changeAtMs, signal);
      const news = this.#news;
      if (news === undefined) continue;
      this.#setManagers(seeds.at(news.managers, clock.monotonicMs()));
      this.#deps.executor.setNetworkNews?.(news.networkNews);
      await this.#configure(news.node, signal);
      await this.#setKeys(news.networkBootstrapKeys, signal);
    }
  }

  #setManagers(addrs: readonly string[]): void {
    const managers = addrs.toSorted().join(' ');
    if (managers === this.#managers) return;
    this.#managers = managers;
    this.#deps.executor.setManagers?.(addrs);
  }

  async #configure(node: Node | undefined, signal: AbortSignal): Promise<void> {
    if (node === undefined || (this.#node !== undefined && sameNode(this.#node, node))) return;
    this.#node = node;
    try {
      await this.#deps.executor.configure(node, signal);
    } catch (error) {
      signal.throwIfAborted();
      this.#deps.log.error({ error: errorText(error) }, 'cannot apply the node settings that a manager sent');
    }
  }

  async #setKeys(keys: readonly EncryptionKey[], signal: AbortSignal): Promise<void> {
    const known = new Set(this.#keys.map((key) => key.lamportTime));
    if (keys.every((key) => known.has(key.lamportTime))) return;
    this.#keys = keys;
    try {
      await this.#deps.executor.setNetworkBootstrapKeys(keys, signal);
    } catch (error) {
      signal.throwIfAborted();
      this.#deps.log.error({ error: errorText(error) }, 'cannot apply the network keys that a manager sent');
    }
  }

  /** Waits until the executor describes the node, because a session cannot start without a description. */
  async #describeAtLast(signal: AbortSignal): Promise<void> {
    for (let failures = 1; ; failures++) {
      const described = await this.#describe(signal);
      if (described !== undefined) {
        this.#description = described;
        return;
      }
      await sleep(this.#deps.clock, backOffMs(failures, SESSION_BACK_OFF), signal);
    }
  }

  async #describe(signal: AbortSignal): Promise<NodeDescription | undefined> {
    const { executor, clock, log, tlsInfo } = this.#deps;
    try {
      const described = await callWithin(clock, DESCRIBE_TIMEOUT_MS, signal, ({ signal }) => executor.describe(signal));
      this.#absences = 0;
      const info = tlsInfo?.();
      const { hostname } = this.#options;
      const csiInfo = await this.#worker.volumes.describe(signal);
      const { engine } = described;
      const own = {
        ...abilityLabels([PROTOCOL_LEVEL, HOOKS_ABILITY]),
        ...(await this.features.labels(signal)),
        ...this.#deps.labels?.(),
      };
      return {
        ...described,
        ...(engine && { engine: { ...engine, labels: { ...engine.labels, ...own } } }),
        ...(csiInfo.length === 0 ? {} : { csiInfo }),
        ...(hostname === undefined || hostname === '' ? {} : { hostname }),
        ...(info === undefined ? {} : { tlsInfo: info }),
      };
    } catch (error) {
      signal.throwIfAborted();
      this.#absences = error instanceof TemporaryError ? this.#absences + 1 : 0;
      log.error({ error: errorText(error) }, 'cannot get the node description from the executor, will retry');
      return undefined;
    }
  }

  /**
   * Ends the session when the description has changed, even during registration, so that the next session sends the new
   * one.
   */
  async #watchDescription(signal: AbortSignal): Promise<never> {
    const { clock } = this.#deps;
    for (;;) {
      await this.#describeWakeUp.waitUntil(clock, nextOnGrid(clock.monotonicMs(), DESCRIPTION_PERIOD_MS), signal);
      const described = await this.#describe(signal);
      if (this.#absences >= ABSENCES_MAX) this.#session?.abort(canceled('the session of a node that runs nothing'));
      const known = this.#description;
      if (described === undefined || (known !== undefined && equals(NodeDescriptionSchema, known, described))) continue;
      this.#description = described;
      this.#deps.log.info({}, 'the node description has changed: starting a new session');
      this.startNewSession();
    }
  }
}

/** Whether a connection failed because of an untrusted certificate (`details.reason`, set by the network). */
function isCertificateError(error: unknown): boolean {
  return isSwarmError(error) && error.details['reason'] === 'certificate';
}
