import type { Task } from '../../api/index.js';
import {
  groupedBy,
  Pace,
  toSwarmError,
  WakeUp,
  type Clock,
  type Component,
  type Logger,
  type Random,
  type Supervisor,
} from '../../base/index.js';
import {
  by,
  isTooLarge,
  runReconciler,
  type Batch,
  type ObjectEvent,
  type ReadTransaction,
  type Reconciler,
  type Store,
} from '../../store/index.js';
import { isTied, RECORD_KINDS } from './affinities.js';
import { ClusterState } from './cluster-state.js';
import { ComingTasks } from './coming-tasks.js';
import { AssignedStatuses, commitDecision, type CommitOutcome } from './commit.js';
import { releaseIdleVolumes } from './idle-volumes.js';
import { FAILURES_MAX } from './node-info.js';
import { placeTasks, type Assignment, type Decision } from './place-tasks.js';
import { EFFORT_PER_TURN, fitOf, obstacleOn, PlacementTrial, verdictsOn, type NodeVerdict } from './trial.js';

/** Maximum number of rounds whose commits are in progress. The next round waits for one of them. */
const ROUNDS_MAX = 16;

/** Number of decisions after which they are written. Until then, no agent can start with them. */
const WRITTEN_TOGETHER = 2_500;

/** Pause after a failed commit, so that the scheduler does not keep calling a log that refuses writes. */
const RETRY_MS = 1000;

export interface SchedulerDeps {
  readonly store: Store;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
  readonly supervisor?: Supervisor | undefined;
}

/**
 * Gives pending tasks a node. A round decides about all tasks that are ready. It proposes its changes without waiting,
 * so that the next round can be decided while they are committed.
 */
export class Scheduler implements Component {
  readonly #statuses = new AssignedStatuses();
  readonly #deps: SchedulerDeps;
  readonly #log: Logger;
  readonly #wakeUp = new WakeUp();
  readonly #rounds = new Set<Promise<void>>();
  #state = new ClusterState();
  #coming = new ComingTasks();
  #retryAtMs = 0;

  constructor(deps: SchedulerDeps) {
    this.#deps = deps;
    this.#log = deps.log.child({ module: 'scheduler' });
  }

  async run(signal: AbortSignal): Promise<void> {
    const { store, clock } = this.#deps;
    const deps = { store, clock, log: this.#log, wakeUp: this.#wakeUp };
    try {
      await runReconciler((tx) => this.#begin(tx), deps, signal);
    } finally {
      await Promise.all(this.#rounds);
    }
  }

  /** Verdicts of all nodes on a task that has no node yet; undefined when the task is unknown. */
  verdicts(taskId: string): readonly NodeVerdict[] | undefined {
    const task = this.#state.task(taskId);
    return task === undefined ? undefined : verdictsOn(this.#state, task);
  }

  /** Returns a function that checks whether a node would accept one more such task now. */
  fitOf(task: Task): (nodeId: string) => boolean {
    return fitOf(this.#state, task);
  }

  /**
   * Why the node would refuse the task even if it had the task's local volumes; undefined if it would not.
   * @param mayShare whether another member of its replicated group may be there too.
   */
  obstacleOn(nodeId: string, task: Task, mayShare = false): string | undefined {
    return obstacleOn(this.#state, nodeId, task, mayShare);
  }

  /** A scheduler on a copy of the cluster's current state. */
  async trial(signal: AbortSignal): Promise<PlacementTrial> {
    const { store, clock, random } = this.#deps;
    const trial = new PlacementTrial({ random, nowMs: clock.monotonicMs() });
    const pace = new Pace(clock, signal);
    for (const event of store.view(objectsOf)) {
      trial.learn(event);
      if (pace.isDue()) await pace.rest();
    }
    trial.copyFailures(this.#state);
    return trial;
  }

  #begin(tx: ReadTransaction): Reconciler {
    const state = new ClusterState(this.#deps.supervisor);
    this.#state = state;
    this.#coming = new ComingTasks();
    let unread = objectsOf(tx);
    return {
      tables: ['task', 'node', 'volume', 'service', 'resource'],
      filter: concerns,
      observe: (event) => this.#apply(state, event),
      act: async (pace) => {
        // The state read at the start lacks the assignments of rounds that are still being committed. Their events must
        // arrive before the next decision.
        const isOutdated = unread.length > 0 && this.#rounds.size > 0;
        if (isOutdated) await Promise.all(this.#rounds);
        for (const event of unread) {
          this.#apply(state, event);
          if (pace.isDue()) await pace.rest();
        }
        unread = [];
        return isOutdated ? this.#deps.clock.monotonicMs() : this.#act(state, pace);
      },
    };
  }

  /** Starts a round if there is something to decide. Returns when to check again even if nothing changes. */
  async #act(state: ClusterState, pace: Pace): Promise<number | undefined> {
    const hasWork = (): boolean => state.hasWork || state.volumes.hasMaybeIdle;
    const nowMs = this.#deps.clock.monotonicMs();
    if (!hasWork()) return state.retryIfDue(nowMs);
    if (this.#retryAtMs > nowMs) return this.#retryAtMs;
    const gatheredMs = this.#coming.waitUntil(nowMs, state.queued >= WRITTEN_TOGETHER);
    if (gatheredMs !== undefined) return gatheredMs;
    await this.#round(state, pace);
    return hasWork() ? nowMs : state.retryIfDue(nowMs);
  }

  #apply(state: ClusterState, event: ObjectEvent): void {
    this.#coming.observe(event);
    const note = state.apply(event, this.#deps.clock.monotonicMs());
    if (note?.recentFailures !== FAILURES_MAX) return;
    const { task } = note;
    this.#log.warn(
      { 'node.id': task.nodeId, 'service.id': task.serviceId, failures: note.recentFailures },
      'other nodes are preferred for the service: it keeps failing on this one',
    );
  }

  /** Decides about the queued tasks, and proposes the result. Returns once decided, not once committed. */
  async #round(state: ClusterState, pace: Pace): Promise<void> {
    while (this.#rounds.size >= ROUNDS_MAX) await Promise.race(this.#rounds);
    const decisions = new Set<Decision>();
    let decided = (): void => undefined;
    const filled = new Promise<void>((resolve) => {
      decided = resolve;
    });
    const round: Promise<void> = this.#deps.store
      .batch((batch) => this.#fill(state, batch, decisions, pace).finally(decided))
      .then(
        () => {
          for (const { kind, task } of decisions) if (kind === 'assign') state.confirm(task.id);
        },
        (error: unknown) => this.#takeBack(state, decisions, error),
      )
      .finally(() => this.#rounds.delete(round));
    this.#rounds.add(round);
    await filled;
  }

  async #fill(state: ClusterState, batch: Batch, decisions: Set<Decision>, pace: Pace): Promise<void> {
    const { clock, random, store } = this.#deps;
    const context = {
      nowMs: clock.monotonicMs(),
      random,
      service: (id: string) => store.view((tx) => tx.get('service', id)),
    };
    let effort = 0;
    let unwritten: Decision[] = [];
    for (const chunk of placeTasks(state, context)) {
      // If the log refuses the first of these decisions, all of them may have to be taken back.
      for (const decision of chunk.decisions) decisions.add(decision);
      unwritten.push(...chunk.decisions);
      if (unwritten.length >= WRITTEN_TOGETHER) {
        await this.#write(state, batch, { unwritten, decisions }, pace);
        unwritten = [];
      }
      effort += chunk.effort;
      if (effort < EFFORT_PER_TURN) continue;
      effort = 0;
      await pace.rest();
    }
    await this.#write(state, batch, { unwritten, decisions }, pace);
    releaseIdleVolumes(batch, state.volumes);
  }

  /** Writes node by node, so that an agent gets its tasks in one message instead of one for each transaction. */
  async #write(
    state: ClusterState,
    batch: Batch,
    { unwritten, decisions }: { readonly unwritten: readonly Decision[]; readonly decisions: Set<Decision> },
    pace: Pace,
  ): Promise<void> {
    for (const decision of groupedBy(unwritten, (each) => (each.kind === 'assign' ? each.nodeId : ''))) {
      if (pace.isDue()) await pace.rest();
      const outcome = this.#commit(batch, decision);
      if (outcome === 'written' || outcome === 'unchanged') continue;
      if (decision.kind === 'assign') {
        decisions.delete(decision);
        this.#giveUp(state, decision);
      }
      if (outcome === 'too-large') state.drop(decision.task.id);
    }
  }

  #commit(batch: Batch, decision: Decision): CommitOutcome {
    const context = { nowMs: this.#deps.clock.nowMs(), statuses: this.#statuses, random: this.#deps.random };
    try {
      const outcome = batch.update((tx) => commitDecision(tx, decision, context));
      if (decision.kind === 'refuse' && outcome === 'written') {
        this.#log.debug({ 'task.id': decision.task.id, error: decision.error }, 'no suitable node for the task');
      }
      return outcome;
    } catch (error) {
      if (!isTooLarge(error)) {
        this.#state.affinities.fail(error);
        return 'stale';
      }
      this.#log.warn({ 'task.id': decision.task.id }, 'the task is too large to be stored with its node');
      return 'too-large';
    }
  }

  /**
   * Takes back an assignment because something that it depends on has changed. If the task itself has changed, the next
   * round decides about it again. Otherwise the task waits for the event of the change.
   */
  #giveUp(state: ClusterState, { task }: Assignment): void {
    const present = this.#deps.store.view((tx) => tx.get('task', task.id));
    state.takeBack(task.id, present, this.#deps.clock.monotonicMs());
    if (present?.nodeId === task.nodeId && present.desiredState === task.desiredState) state.refuse(task.id);
  }

  /** A commit has failed: undoes the decisions that did not reach the store. */
  #takeBack(state: ClusterState, decisions: ReadonlySet<Decision>, error: unknown): void {
    const nowMs = this.#deps.clock.monotonicMs();
    this.#log.warn({ error: toSwarmError(error).message }, 'cannot commit assignments, will retry');
    this.#deps.store.view((tx) => {
      for (const decision of decisions) {
        const { task } = decision;
        const present = tx.get('task', task.id);
        if (decision.kind !== 'assign') state.reconsider(present, nowMs);
        else if (present?.nodeId === decision.nodeId && present.status?.state !== task.status?.state) {
          state.confirm(task.id);
        } else state.takeBack(task.id, present, nowMs);
      }
    });
    state.volumes.doubtAll();
    this.#retryAtMs = nowMs + RETRY_MS;
    this.#wakeUp.notify();
  }
}

function concerns(event: ObjectEvent): boolean {
  if (event.table === 'resource') return RECORD_KINDS.includes(event.object.kind);
  if (event.table !== 'service' || event.kind === 'remove') return true;
  return isTied(event.object) || (event.kind === 'update' && isTied(event.oldObject));
}

/** All existing objects, as if they had just been created. */
function objectsOf(tx: ReadTransaction): readonly ObjectEvent[] {
  return [
    ...tx.find('node', by.all()).map((object): ObjectEvent => ({ kind: 'create', table: 'node', object })),
    ...tx.find('volume', by.all()).map((object): ObjectEvent => ({ kind: 'create', table: 'volume', object })),
    ...tx
      .find('resource', by.or(...RECORD_KINDS.map(by.resourceKind)))
      .map((object): ObjectEvent => ({ kind: 'create', table: 'resource', object })),
    ...tx
      .find('service', by.all())
      .filter(isTied)
      .map((object): ObjectEvent => ({ kind: 'create', table: 'service', object })),
    ...tx.find('task', by.all()).map((object): ObjectEvent => ({ kind: 'create', table: 'task', object })),
  ];
}
