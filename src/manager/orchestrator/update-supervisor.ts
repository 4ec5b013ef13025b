import { equals } from '@bufbuild/protobuf';

import {
  hasEnded,
  isPaused,
  isRunnable,
  isStandingBy,
  isUpdating,
  msFromTimestamp,
  NodeSpec_Availability,
  ServiceSpecSchema,
  TaskState,
  taskState,
  UpdateStatus_UpdateState,
  type Service,
  type Task,
} from '../../api/index.js';
import { LONG_STEP, type Instant, type Pace, type Random } from '../../base/index.js';
import { isFailing, objectsIn } from '../../specs/member-health.js';
import { sameVersion } from '../../specs/member-versions.js';
import { awaitedMember } from '../../specs/member-waits.js';
import { memberOf } from '../../specs/members.js';
import { replicasOf } from '../../specs/replicas.js';
import { isOfCurrentVersion, type DirtyCheck } from '../../specs/task-dirty.js';
import { startsFirst } from '../../specs/update-order.js';
import type { Batch, ObjectEvent, ReadTransaction, WriteTransaction } from '../../store/index.js';
import type { StoppingTask } from './delayed-starts.js';
import type { HoldRule, PortWaitRule, UpdateHold } from './deps.js';
import { isPerNode } from './mode.js';
import { stoppingOf, tasksIn, type RestartContext, type RestartSupervisor } from './restart-supervisor.js';
import { replacesServer } from './servers.js';
import type { Slot } from './slot.js';
import { incumbentIn, isUnprepared, standingBy } from './standby.js';
import { addTask } from './successors.js';
import {
  byLastChange,
  createdAtMs,
  isUnschedulable,
  isInvalidNode,
  isThrough,
  isUp,
  placeAt,
  TaskFactory,
} from './task.js';
import { TimeHeap } from './time-heap.js';
import { UpdateRun, type SlotOutcome } from './update-run.js';
import { isRollingBack } from './update-settings.js';
import { startedStatus, withVerdict, type UpdateVerdict } from '../../specs/update-status.js';
import { isVacant } from './vacancy.js';

/** Number of slots compared with their service before other work may get a turn. */
const SLOTS_PER_PASS = 64;

/** All updates in progress, at most one for each service. The owner passes on the events of its subscription. */
export class UpdateSupervisor {
  readonly #runs = new Map<string, UpdateRun>();
  /** Services whose update had a hold when it last advanced. */
  readonly #held = new Set<string>();
  /** Services whose update may have something to do. */
  readonly #awake = new Set<string>();
  readonly #wakeTimes = new TimeHeap();
  /** The newest wake time of each service, so that none is added twice. */
  readonly #noted = new Map<string, number>();

  constructor(
    private readonly random: Random,
    private readonly check: DirtyCheck,
    private readonly restarts: RestartSupervisor,
    private readonly portWaitRule?: PortWaitRule,
    private readonly holdRule?: HoldRule,
  ) {}

  /**
   * Makes the slots match the service. An update to the same spec continues, and one to another spec is dropped.
   * Services with a paused update are left alone.
   */
  async start(batch: Batch, service: Service, slots: readonly Slot[], now: Instant, pace: Pace): Promise<void> {
    const present = this.#runs.get(service.id);
    // An update that has stopped does not continue. If another one is needed, it replaces the stopped one.
    const isSpent = present?.hasStopped === true;
    if (present !== undefined && !isSpent && isSameUpdate(present.service, service)) {
      // Declaring the same spec again clears the status, which is needed to report the end of the update.
      if (service.updateStatus === undefined) markStarted(batch, service, now.nowMs);
      return;
    }
    if (isPaused(service)) return this.suspend(service, slots);
    this.forget(service.id);
    if (memberOf(service) !== undefined) batch.update((tx) => forgetLostHealth(tx, service, slots, now.nowMs));
    const { dirty, made, unfinished } = await this.#compare(batch, service, slots, present, pace);
    if (dirty.length + made.length + unfinished.length === 0) {
      if (isUpdating(service)) this.#conclude(batch, service.id, { kind: 'completed' }, now.nowMs);
      return;
    }
    // A later leader counts all tasks created since this start as work of this update.
    const startedMs = made.reduce((first, task) => Math.min(first, createdAtMs(task) ?? first), now.nowMs);
    if (service.updateStatus === undefined) markStarted(batch, service, startedMs);
    // Tasks may have begun to run since their slot was checked. The run gets events only from here on, so read again.
    const earlier = batch.update((tx) => ({
      made: storedTasks(tx, made),
      unfinished: storedTasks(tx, unfinished),
      now,
    }));
    const run = new UpdateRun(service, dirty, earlier);
    for (const task of earlier.made) {
      if (batch.update((tx) => replacesServer(service, tasksIn(tx, service, task), task.id))) run.mustRun(task.id);
      if (pace.isDue()) await pace.rest();
    }
    this.#runs.set(service.id, run);
    this.#awake.add(service.id);
  }

  /** Finds the slots to replace, and the new tasks of those that are replaced already or in progress. */
  async #compare(
    batch: Batch,
    service: Service,
    slots: readonly Slot[],
    before: UpdateRun | undefined,
    pace: Pace,
  ): Promise<{
    readonly dirty: readonly Slot[];
    readonly made: readonly Task[];
    readonly unfinished: readonly Task[];
  }> {
    const dirty: Slot[] = [];
    const made: Task[] = [];
    const unfinished: Task[] = [];
    for (let from = 0; from < slots.length; from += SLOTS_PER_PASS) {
      const some = slots.slice(from, from + SLOTS_PER_PASS);
      batch.update((tx) => {
        for (const slot of some) {
          const [task] = slot;
          if (this.#isDirty(tx, service, slot)) dirty.push(slot);
          // When the service is scaled during an update, the tasks that the update has created are still in progress.
          else if (isMadeByUpdate(service, task) || before?.hasMade(task.id) === true) made.push(task);
          else if (this.#isUnfinished(tx, service, task)) unfinished.push(task);
        }
      });
      if (pace.isDue()) await pace.rest();
    }
    return { dirty, made, unfinished };
  }

  /** Replaces no slot. In those that an update has begun to replace, the old tasks still stop once the new ones run. */
  suspend(service: Service, slots: readonly Slot[]): void {
    this.forget(service.id);
    const begun = slots.filter((slot) => slot.length > 1);
    if (begun.length === 0) return;
    const run = new UpdateRun(service, begun);
    run.stop();
    this.#runs.set(service.id, run);
    this.#awake.add(service.id);
  }

  forget(serviceId: string): void {
    this.#runs.delete(serviceId);
    this.#held.delete(serviceId);
    this.#noted.delete(serviceId);
  }

  /** Whether an update of the service is in progress, or still waits for tasks after its verdict. */
  isRunning(serviceId: string): boolean {
    return this.#runs.has(serviceId);
  }

  get hasRuns(): boolean {
    return this.#runs.size > 0;
  }

  /** Whether the service's update still replaces slots, so that its outdated tasks will have their turn. */
  isTakingTurns(serviceId: string): boolean {
    return this.#runs.get(serviceId)?.hasStopped === false;
  }

  /** Processes a change of a task. It costs one look-up when no update concerns the task. */
  observe(event: ObjectEvent, monotonicMs: number): void {
    if (event.table === 'resource') for (const serviceId of this.#held) this.#awake.add(serviceId);
    if (event.table !== 'task') return;
    const run = this.#runs.get(event.object.serviceId);
    if (run === undefined) return;
    run.observe(event, monotonicMs);
    this.#awake.add(event.object.serviceId);
  }

  /** Carries out the next steps of the updates. Returns the services whose update has reached its verdict. */
  async act(batch: Batch, context: RestartContext, pace: Pace): Promise<readonly string[]> {
    const { monotonicMs } = context;
    for (let id = this.#wakeTimes.takeDue(monotonicMs); id !== undefined; id = this.#wakeTimes.takeDue(monotonicMs)) {
      this.#awake.add(id);
    }
    const ended: string[] = [];
    for (const serviceId of this.#awake) {
      this.#awake.delete(serviceId);
      const run = this.#runs.get(serviceId);
      if (run === undefined) continue;
      const verdict = await this.#advance(batch, run, context, pace);
      this.#wakeLater(serviceId, run.wakeAtMs);
      if (verdict !== undefined) ended.push(serviceId);
      if (run.isOver) this.forget(serviceId);
    }
    return ended;
  }

  #wakeLater(serviceId: string, atMs: number | undefined): void {
    if (atMs === undefined) {
      this.#noted.delete(serviceId);
    } else if (this.#noted.get(serviceId) !== atMs) {
      this.#noted.set(serviceId, atMs);
      this.#wakeTimes.add(atMs, serviceId);
    }
  }

  /** When to call {@link act} even if nothing happens. */
  get wakeAtMs(): number | undefined {
    return this.#wakeTimes.nextMs;
  }

  async #advance(
    batch: Batch,
    run: UpdateRun,
    context: RestartContext,
    pace: Pace,
  ): Promise<UpdateVerdict | undefined> {
    const hold = batch.update((tx) => this.holdRule?.(tx, run.service));
    if (hold === undefined) this.#held.delete(run.service.id);
    else this.#held.add(run.service.id);
    for (const key of run.takeRelieved()) {
      batch.update((tx) => {
        if (this.#isKeptBy(hold, tx, run, key)) run.hold(key);
        else run.relieved(key, this.#stopOldTasks(tx, run, key));
      });
      if (pace.isDue()) await pace.rest();
    }
    const { monotonicMs } = context;
    const factory = new TaskFactory(run.service, context.cluster, context.nowMs, this.random);
    const findVacant = (tx: ReadTransaction, slotsMax: number): boolean =>
      run.findVacant((key, wasVacant) => isVacant(tx, tasksAt(tx, run, key), wasVacant), slotsMax);
    while (batch.update((tx) => findVacant(tx, SLOTS_PER_PASS))) if (pace.isDue(LONG_STEP)) await pace.rest();
    const takeTurns = (): readonly string[] =>
      batch.update((tx) => {
        findVacant(tx, Infinity);
        const turns = run.takeTurns(
          monotonicMs,
          (key) => !tasksAt(tx, run, key).some(isUp),
          hold?.takesTurns === false,
        );
        if (turns.length > 0 || hold !== undefined || memberOf(run.service) !== undefined) return turns;
        return run.takeVacantTurns((key) => isVacant(tx, tasksAt(tx, run, key), false));
      });
    for (let turns = takeTurns(); turns.length > 0; turns = takeTurns()) {
      for (const key of turns) {
        const outcome = batch.update(
          (tx): SlotOutcome =>
            this.#isKeptBy(hold, tx, run, key)
              ? { kind: 'held' }
              : this.#beginSlot(tx, run, key, { factory, monotonicMs }),
        );
        run.begun(key, outcome, monotonicMs);
        if (pace.isDue()) await pace.rest();
      }
    }
    const verdict = run.takeVerdict(monotonicMs);
    // The old version must not start when a node returns long after the update.
    for (const key of verdict?.kind === 'completed' ? run.vacantSlots : []) {
      batch.update((tx) => {
        const outdated = tasksAt(tx, run, key).filter((task) => this.#isTaskDirty(tx, run.service, task));
        const waits = (task: Task): boolean =>
          awaitedMember(run.service, task, objectsIn(tx), context.nowMs) !== undefined;
        if (!outdated.some(waits)) this.#stop(tx, outdated);
      });
    }
    if (verdict !== undefined) this.#conclude(batch, run.service.id, verdict, context.nowMs);
    return verdict;
  }

  /** Whether the slot has a new task that runs, next to old ones that the hold keeps. */
  #isKeptBy(hold: UpdateHold | undefined, tx: ReadTransaction, run: UpdateRun, key: string): boolean {
    if (hold === undefined) return false;
    const runnable = tasksAt(tx, run, key).filter(isRunnable);
    const clean = runnable.filter((task) => !this.#isTaskDirty(tx, run.service, task));
    return clean.length < runnable.length && clean.some((task) => isUp(task) && hold.keepsOldNextTo(task));
  }

  #isDirty(tx: ReadTransaction, service: Service, slot: Slot): boolean {
    return slot.length > 1 || this.#isTaskDirty(tx, service, slot[0]);
  }

  #isTaskDirty(tx: ReadTransaction, service: Service, task: Task): boolean {
    return this.check.isDirty(service, task, tx.get('node', task.nodeId));
  }

  /**
   * Whether the task matches the service, but has not yet taken over from one that does not. This happens when an
   * update to this version created the task, and another update interrupted it.
   */
  #isUnfinished(tx: ReadTransaction, service: Service, task: Task): boolean {
    if (isThrough(task)) return false;
    const isDirty = (other: Task): boolean => this.#isTaskDirty(tx, service, other);
    // Tasks that were lost before they ran did not take over either.
    const [last] = tasksIn(tx, service, task)
      .filter((other) => other.id !== task.id && (taskState(other) >= TaskState.RUNNING || isDirty(other)))
      .sort((left, right) => byLastChange(right, left));
    if (last === undefined || !isDirty(last)) return false;
    // If the last task failed, the restart policy created this one, not an update.
    return !hasEnded(last) || taskState(last) === TaskState.SHUTDOWN;
  }

  // Reads the slot's current tasks, as other components may have changed them since the update began.
  #beginSlot(
    tx: WriteTransaction,
    run: UpdateRun,
    key: string,
    making: { readonly factory: TaskFactory; readonly monotonicMs: number },
  ): SlotOutcome {
    const place = placeAt(run.service, key);
    const tasks = tasksIn(tx, run.service, place);
    const isGone = tasks.every((task) => task.desiredState === TaskState.REMOVE);
    if (isGone || tx.get('service', run.service.id) === undefined) return { kind: 'done' };
    if (isPerNode(run.service) && !this.#mayBeginOn(tx, run.service, place.nodeId)) return { kind: 'done' };
    const runnable = tasks.filter(isRunnable);
    const clean = runnable.filter((task) => !this.#isTaskDirty(tx, run.service, task)).sort(byWorthOfKeeping);
    const [kept] = clean;
    const isStartFirst = startsFirst(tx, run.service, tasks);
    const incumbent = incumbentIn(tasks, (task) => this.#isTaskDirty(tx, run.service, task));
    if (incumbent !== undefined && !isStartFirst) {
      // One that has failed before this update began could not make it fail, so the update makes its own attempt.
      const waiting = clean.find((task) => isStandingBy(task) && !hasEnded(task));
      const standby = waiting ?? standingBy(making.factory.make(place, TaskState.READY), incumbent);
      this.#stop(
        tx,
        runnable.filter((task) => task !== incumbent && task !== standby),
      );
      if (waiting === undefined) addTask(tx, standby, this.portWaitRule);
      if (replacesServer(run.service, tasks, standby.id)) run.mustRun(standby.id);
      return { kind: 'replaced', taskId: standby.id, startsFirst: false };
    }
    if (kept !== undefined && isStartFirst && isRelievedBy(kept, runnable)) {
      // The new task has failed and waits for its restart. The old one stays until another one runs.
      if (hasEnded(kept)) return { kind: 'unrelieved' };
      this.restarts.delays.hold(kept.id, { delayMs: 0, waitsFor: [] }, making.monotonicMs);
      run.mustRun(kept.id);
      return { kind: 'replaced', taskId: kept.id, startsFirst: true };
    }
    if (kept !== undefined) return this.#keepTask(tx, kept, tasks, making.monotonicMs);
    const created = making.factory.make(place, TaskState.READY);
    if (replacesServer(run.service, tasks, created.id)) run.mustRun(created.id);
    const waitsFor = isStartFirst ? [] : this.#stop(tx, tasks);
    this.restarts.createHeld(tx, created, { delayMs: 0, waitsFor }, making.monotonicMs);
    return {
      kind: 'replaced',
      taskId: created.id,
      startsFirst: isStartFirst,
      wasVacant: runnable.every(isUnschedulable),
    };
  }

  // Nothing is replaced on a node that was paused, drained or lost since the update began. It is checked later.
  #mayBeginOn(tx: ReadTransaction, service: Service, nodeId: string): boolean {
    const node = tx.get('node', nodeId);
    if (isInvalidNode(node) || node?.spec?.availability === NodeSpec_Availability.PAUSE) return false;
    return this.check.fits(service, node);
  }

  #keepTask(tx: WriteTransaction, kept: Task, tasks: readonly Task[], monotonicMs: number): SlotOutcome {
    const others = tasks.filter((task) => task.id !== kept.id);
    // If the slot has no other task, the restart policy has replaced one that failed or lost its node.
    const isRestarted = !others.some(isRunnable);
    const waitsFor = this.#stop(tx, others);
    if (kept.desiredState < TaskState.RUNNING)
      this.restarts.delays.hold(kept.id, { delayMs: 0, waitsFor }, monotonicMs);
    if (isThrough(kept) || (isRestarted && isUnschedulable(kept))) return { kind: 'done' };
    return { kind: isRestarted ? 'restarted' : 'kept', taskId: kept.id };
  }

  /**
   * Tells the tasks to stop. Returns all that have not stopped yet, including those told earlier, as their replacement
   * waits for them.
   */
  #stop(tx: WriteTransaction, tasks: readonly Task[]): readonly StoppingTask[] {
    for (const task of tasks.filter(isRunnable)) {
      this.restarts.delays.cancel(task.id);
      tx.update('task', { ...task, desiredState: TaskState.SHUTDOWN });
    }
    return stoppingOf(tasks, (nodeId) => tx.get('node', nodeId));
  }

  /** Returns false while an old task has to stay. */
  #stopOldTasks(tx: WriteTransaction, run: UpdateRun, key: string): boolean {
    const runnable = tasksAt(tx, run, key).filter(isRunnable);
    const clean = runnable.filter((task) => !this.#isTaskDirty(tx, run.service, task)).sort(byWorthOfKeeping);
    // When nothing more is replaced, the newest task takes over from the older ones, even if it is outdated, too.
    const kept = clean[0] ?? (run.hasStopped ? runnable.toSorted(byCreation).at(-1) : undefined);
    if (runnable.length <= 1 && (run.hasStopped || clean.length === runnable.length)) return true;
    if (kept === undefined || taskState(kept) !== TaskState.RUNNING) return false;
    this.#stop(
      tx,
      runnable.filter((task) => task.id !== kept.id),
    );
    return true;
  }

  #conclude(batch: Batch, serviceId: string, verdict: UpdateVerdict, nowMs: number): void {
    batch.update((tx) => {
      const service = tx.get('service', serviceId);
      const concluded = service === undefined ? undefined : withVerdict(service, verdict, nowMs);
      if (concluded !== undefined) tx.update('service', concluded);
    });
  }
}

/**
 * A member that has waited through an earlier update, and fails in its own version by now, needs the correction at once.
 * Otherwise members that only get healthy together would wait for each other.
 */
function forgetLostHealth(tx: WriteTransaction, service: Service, slots: readonly Slot[], nowMs: number): void {
  for (const slot of slots) {
    const task = tx.get('task', slot.find(({ wasHealthy }) => wasHealthy)?.id ?? '');
    if (task === undefined) continue;
    const mates = tasksIn(tx, service, task);
    // A restart is no correction. It may have shut down the task that stood by.
    const waitsAlready = mates.some(
      ({ standby, spec }) => standby?.taskId === task.id && sameVersion(service.spec?.task, spec),
    );
    const [replica] = replicasOf(service, mates);
    if (!waitsAlready && isFailing(replica, nowMs)) tx.update('task', { ...task, wasHealthy: undefined });
  }
}

function markStarted(batch: Batch, { id, specVersion }: Service, nowMs: number): void {
  batch.update((tx) => {
    const service = tx.get('service', id);
    if (service === undefined || service.updateStatus !== undefined) return;
    // A newer spec may have to wait, and the status would say that its wait is over.
    if (service.specVersion?.index !== specVersion?.index) return;
    tx.update('service', { ...service, updateStatus: startedStatus(nowMs) });
  });
}

function storedTasks(tx: ReadTransaction, tasks: readonly Task[]): readonly Task[] {
  return tasks.map(({ id }) => tx.get('task', id)).filter((task) => task !== undefined);
}

function tasksAt(tx: ReadTransaction, { service }: UpdateRun, key: string): readonly Task[] {
  return tasksIn(tx, service, placeAt(service, key));
}

// A running task comes before one that may run later: an update does not replace healthy tasks.
function byWorthOfKeeping(left: Task, right: Task): number {
  const running = Number(taskState(right) === TaskState.RUNNING) - Number(taskState(left) === TaskState.RUNNING);
  if (running !== 0) return running;
  if (left.desiredState !== right.desiredState) return right.desiredState - left.desiredState;
  return byLastChange(left, right);
}

function byCreation(left: Task, right: Task): number {
  return (createdAtMs(left) ?? 0) - (createdAtMs(right) ?? 0);
}

// Whether the new task exists but does not run yet, so that the old one must keep running, or come back.
function isRelievedBy(kept: Task, runnable: readonly Task[]): boolean {
  if (isUnprepared(kept) && runnable.some((task) => task !== kept && !isUnschedulable(task))) return true;
  return taskState(kept) !== TaskState.RUNNING && runnable.some((task) => taskState(task) === TaskState.RUNNING);
}

/**
 * Whether the update in progress has created the task. A new leader continues to watch the tasks that its predecessor
 * created. Clocks may have been set back since, so the spec's version decides first. Times decide about tasks from
 * before the service was scaled, and about rollbacks, which return to an older version.
 */
function isMadeByUpdate(service: Service, task: Task): boolean {
  const { updateStatus } = service;
  if (updateStatus?.startedAt === undefined || !isUpdating(service) || !isRunnable(task)) return false;
  if (updateStatus.state === UpdateStatus_UpdateState.UPDATING && isOfCurrentVersion(service, task)) return true;
  return (createdAtMs(task) ?? 0) >= msFromTimestamp(updateStatus.startedAt);
}

// A rollback has settings of its own, even if it leads to the same spec.
function isSameUpdate(left: Service, right: Service): boolean {
  if (isRollingBack(left) !== isRollingBack(right)) return false;
  if (left.spec === right.spec) return true;
  return left.spec !== undefined && right.spec !== undefined && equals(ServiceSpecSchema, left.spec, right.spec);
}
