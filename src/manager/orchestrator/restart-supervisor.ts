import {
  containerOfSpec,
  effectiveRestart,
  hasEnded,
  isDown,
  isDrained,
  isJob,
  isOnNode,
  isPaused,
  isRunnable,
  isStandingBy,
  isUpdating,
  Mount_Type,
  msFromDuration,
  stopGraceMs,
  TaskState,
  taskState,
  type Cluster,
  type Node,
  type Service,
  type Task,
} from '../../api/index.js';
import type { Instant, Random } from '../../base/index.js';
import { hasLostOwner } from '../../specs/groups.js';
import { memberOf } from '../../specs/members.js';
import type { DirtyCheck } from '../../specs/task-dirty.js';
import { taskWait } from '../../specs/waits.js';
import { by, type Batch, type ObjectEvent, type ReadTransaction, type WriteTransaction } from '../../store/index.js';
import { DelayedStarts, type StoppingTask } from './delayed-starts.js';
import type { HoldRule, PortWaitRule, StartGate } from './deps.js';
import { isPerNode, jobIteration } from './mode.js';
import { RestartBackOff } from './restart-back-off.js';
import { RestartHistory, usesAttempt } from './restart-history.js';
import { incumbentFor, isUnprepared, standbyFor, standingBy, standingByAgain } from './standby.js';
import { addTask } from './successors.js';
import {
  asCopyOf,
  createdAtMs,
  isInvalidNode,
  placeOf,
  slotKey,
  startedState,
  TaskFactory,
  type TaskPlace,
} from './task.js';

/** More starts would stall the leader. The rest stays due, so the next pass follows at once. */
const STARTS_PER_PASS_MAX = 2_000;

export interface RestartContext extends Instant {
  readonly cluster: Cluster | undefined;
}

/** Replaces tasks that ended or lost their node, as their service's restart policy says. */
export class RestartSupervisor {
  readonly history = new RestartHistory();
  readonly #backOff = new RestartBackOff();
  /** By service, for one pass: a lost node may restart thousands of tasks. */
  readonly #unprepared = new WeakMap<RestartContext, Map<Service, boolean>>();

  constructor(
    private readonly random: Random,
    private readonly check: DirtyCheck,
    readonly delays = new DelayedStarts(),
    private readonly gate?: StartGate,
    private readonly portWaitRule?: PortWaitRule,
    private readonly holdRule?: HoldRule,
  ) {}

  /** Updates the delayed starts. Only changes that may let a task start matter. */
  observe(event: ObjectEvent): void {
    if (event.table === 'task') {
      if (event.kind === 'remove') {
        this.delays.cancel(event.object.id);
        this.delays.taskStopped(event.object.id);
      } else if (!isOnNode(event.object)) {
        this.delays.taskStopped(event.object.id);
      }
    } else if (event.table === 'node') {
      if (event.kind === 'remove' || isDown(event.object)) this.delays.nodeLost(event.object.id);
      if (event.kind !== 'remove') return;
      this.history.forgetNode(event.object.id);
      this.#backOff.forgetNode(event.object.id);
    }
  }

  /**
   * Shuts the task down. If the policy says so, creates a replacement in the same slot, held at READY until the delay
   * is over and the old task has stopped. If the task itself is still held, it is restarted only when it is due, so
   * that tasks that fail at once do not cause a fast loop.
   */
  restart(tx: WriteTransaction, service: Service, task: Task, context: RestartContext): void {
    if (!isRunnable(task)) return;
    if (this.delays.restartWhenDue(task.id)) return;
    if (taskWait(task) !== undefined && !hasEnded(task)) return this.#waitElsewhere(tx, service, task, context);
    tx.update('task', { ...task, desiredState: TaskState.SHUTDOWN });
    // A sidecar that has ended with its owner has made no attempt, so the policy does not apply.
    const isBlameless = hasLostOwner(task);
    if (!isBlameless && !this.history.shouldRestart(service, task)) return;
    const keepsVersion = this.#keepsVersion(tx, service, task, context);
    if (!keepsVersion && this.#isCovered(tx, service, task)) return;
    const node = tx.get('node', task.nodeId);
    const incumbent = incumbentFor(tx, task);
    // The replacement of a task that has not been let start waits for the same tasks as that one did.
    const wasHeld = isStandingBy(task) || task.desiredState === TaskState.READY;
    const before = wasHeld ? tasksIn(tx, service, task).filter((other) => !isRunnable(other)) : [task];
    // A node that closes reports its tasks as stopped, so there is nothing to wait for.
    const hasClosed = isDown(node) && taskState(task) === TaskState.SHUTDOWN;
    const hold = {
      delayMs: isBlameless || isDrained(node) || hasClosed ? 0 : this.#delayMs(service, task, context.nowMs),
      waitsFor: stoppingOf(before, (nodeId) => tx.get('node', nodeId)),
    };
    const made = this.#replacement(tx, service, task, context);
    const replacement = keepsVersion ? asCopyOf(task, made, service) : made;
    if (usesAttempt(task)) this.history.record(service, replacement, { nowMs: context.nowMs, delayMs: hold.delayMs });
    this.createHeld(
      tx,
      incumbent === undefined ? replacement : standingBy(replacement, incumbent),
      hold,
      context.monotonicMs,
    );
    const standby = keepsVersion ? standbyFor(task, tasksIn(tx, service, task)) : undefined;
    if (standby !== undefined) tx.update('task', standingByAgain(standby, task, replacement));
  }

  /**
   * Whether an outdated task comes back in its own version, because the new one cannot start yet. The new task of its
   * slot tells that or, before the slot has its turn, those of the other slots. A member of a replicated group whose
   * version has worked always does, and the handover decides when it gets the new one. So does a task of a held update.
   */
  #keepsVersion(tx: ReadTransaction, service: Service, task: Task, context: RestartContext): boolean {
    const mates = tasksIn(tx, service, task).filter(isRunnable);
    const standby = standbyFor(task, mates);
    const isNew = (each: Task): boolean => !this.check.isDirty(service, each, tx.get('node', each.nodeId));
    if (task.wasHealthy === true && memberOf(service) !== undefined && !isNew(task)) return true;
    if (standby !== undefined) return isUnprepared(standby);
    if (!isNew(task) && this.holdRule?.(tx, service)?.restartsOld === true) return true;
    if (!isUpdating(service) && !isPaused(service)) return false;
    if (isStandingBy(task) || isNew(task) || containerOfSpec(task.spec) === undefined) return false;
    // With start-first, nothing holds the new task back, so the old version might open files that it has upgraded.
    if (mates.length > 0) return !writesToMounts(task) && mates.every((mate) => isNew(mate) && isUnprepared(mate));
    const known = this.#unprepared.get(context) ?? new Map<Service, boolean>();
    this.#unprepared.set(context, known);
    if (!known.has(service)) {
      const attempts = tx.find('task', by.service(service.id)).filter((each) => isRunnable(each) && isNew(each));
      known.set(service, attempts.length > 0 && attempts.every(isUnprepared));
    }
    return known.get(service) === true;
  }

  // A task that lost its node while it waited for its turn has made no attempt, so the policy does not apply.
  #waitElsewhere(tx: WriteTransaction, service: Service, task: Task, context: RestartContext): void {
    tx.update('task', { ...task, desiredState: TaskState.REMOVE });
    const replacement = this.#replacement(tx, service, task, context);
    this.createHeld(tx, replacement, { delayMs: 0, waitsFor: [] }, context.monotonicMs);
  }

  #replacement(tx: ReadTransaction, service: Service, task: Task, context: RestartContext): Task {
    const factory = new TaskFactory(service, context.cluster, context.nowMs, this.random);
    const made = factory.make(placeOf(service, task), TaskState.READY);
    return this.gate?.admitted(tx, service, made, task) ?? made;
  }

  /** Forgets the restarts of a service: it is gone, or a new run of a job begins. */
  forget(serviceId: string): void {
    this.history.forget(serviceId);
    this.#backOff.forget(serviceId);
  }

  /** Forgets the restarts in a slot that is gone. */
  forgetSlot(serviceId: string, key: string): void {
    this.history.forgetSlot(serviceId, key);
    this.#backOff.forgetSlot(serviceId, key);
  }

  // A task that only lost its node did not fail.
  #delayMs(service: Service, task: Task, nowMs: number): number {
    const policyDelayMs = restartDelayMs(task);
    if (!hasEnded(task)) return policyDelayMs;
    const livedMs = nowMs - (createdAtMs(task) ?? nowMs);
    return this.#backOff.delayMs(service.id, slotKey(service, task), { livedMs, policyDelayMs });
  }

  /** Creates a task that starts when its delay is over and the old tasks have stopped; at once if there is neither. */
  createHeld(
    tx: WriteTransaction,
    task: Task,
    hold: { readonly delayMs: number; readonly waitsFor: readonly StoppingTask[] },
    monotonicMs: number,
  ): void {
    if (hold.delayMs <= 0 && hold.waitsFor.length === 0) {
      addTask(tx, awaitsOthers(task) ? task : { ...task, desiredState: startedState(task) }, this.portWaitRule);
      return;
    }
    addTask(tx, { ...task, desiredState: TaskState.READY }, this.portWaitRule);
    this.delays.hold(task.id, hold, monotonicMs);
  }

  /** Starts every task that is due. Returns those that ended or lost their node while they were held. */
  startDue(batch: Batch, monotonicMs: number): readonly string[] {
    const failed: string[] = [];
    for (const { taskId, restart } of this.delays.takeDue(monotonicMs, STARTS_PER_PASS_MAX)) {
      batch.update((tx) => {
        const task = tx.get('task', taskId);
        if (task === undefined) return;
        // A lost node may have come back since.
        if (restart && (hasEnded(task) || isLost(tx, task))) failed.push(taskId);
        else startNow(tx, task);
      });
    }
    return failed;
  }

  // Another runnable task of the current version already fills the slot, so a replacement would be one too many.
  #isCovered(tx: ReadTransaction, service: Service, task: Task): boolean {
    return tasksIn(tx, service, task).some((mate) => mate.id !== task.id && this.#covers(tx, service, task, mate));
  }

  #covers(tx: ReadTransaction, service: Service, task: Task, mate: Task): boolean {
    if (isJob(service)) {
      if (mate.jobIteration?.index !== jobIteration(service)) return false;
      return isRunnable(mate) || taskState(mate) === TaskState.COMPLETE;
    }
    const isDirty = (each: Task): boolean => this.check.isDirty(service, each, tx.get('node', each.nodeId));
    // During a move, a slot has two tasks of an older version. An update replaces the one that is left.
    return isRunnable(mate) && (!isDirty(mate) || isDirty(task));
  }
}

function writesToMounts({ spec }: Task): boolean {
  return containerOfSpec(spec)?.mounts.some(({ type, readonly }) => !readonly && type !== Mount_Type.TMPFS) === true;
}

/** All tasks in a slot, including the history. Global services have one slot per node. */
export function tasksIn(tx: ReadTransaction, service: Service, place: TaskPlace): readonly Task[] {
  if (!isPerNode(service)) return tx.find('task', by.slot(service.id, place.slot));
  return tx.find('task', by.node(place.nodeId)).filter((task) => task.serviceId === service.id);
}

/** Whether the task's node is gone, down or drained. */
export function isLost(tx: ReadTransaction, task: Task): boolean {
  return task.nodeId !== '' && isInvalidNode(tx.get('node', task.nodeId));
}

/** Lets a held task run, unless it waits for others. Harmless if it already may, or no longer should. */
export function startNow(tx: WriteTransaction, task: Task): void {
  if (awaitsOthers(task)) return;
  if (task.desiredState < startedState(task)) tx.update('task', { ...task, desiredState: startedState(task) });
}

/** Whether the task waits for another service, or for the handover from the old task. */
function awaitsOthers(task: Task): boolean {
  return taskWait(task) !== undefined || isStandingBy(task);
}

/** Delay before a task's replacement starts. */
export function restartDelayMs(task: Task): number {
  return msFromDuration(effectiveRestart(task.spec?.restart).delay) ?? 0;
}

/** The tasks that a replacement should wait for: an agent may still run them, and can still report their end. */
export function stoppingOf(
  tasks: readonly Task[],
  nodeOf: (nodeId: string) => Node | undefined,
): readonly StoppingTask[] {
  return tasks
    .filter((task) => {
      const node = nodeOf(task.nodeId);
      return isOnNode(task) && !isDown(node);
    })
    .map((task) => ({ taskId: task.id, nodeId: task.nodeId, graceMs: stopGraceMs(task) }));
}
