import {
  hasEnded,
  isPaused,
  isRunnable,
  isStandingBy,
  TaskState,
  taskState,
  type Service,
  type Task,
} from '../../api/index.js';
import { SetMap, type Instant, type Pace } from '../../base/index.js';
import { objectsIn } from '../../specs/member-health.js';
import { awaitedMember } from '../../specs/member-waits.js';
import { memberCount, memberOf } from '../../specs/members.js';
import type { DirtyCheck } from '../../specs/task-dirty.js';
import { startsFirst } from '../../specs/update-order.js';
import { taskWait } from '../../specs/waits.js';
import type { Batch, ObjectEvent, ReadTransaction, WriteTransaction } from '../../store/index.js';
import type { DelayedStarts } from './delayed-starts.js';
import { isLost, stoppingOf, tasksIn } from './restart-supervisor.js';
import { incumbentFor } from './standby.js';
import { isThrough, isUp } from './task.js';
import { updateSettings } from './update-settings.js';

/** How often a waiting member of a replicated group checks whether the others are healthy again. */
const MEMBERS_POLL_MS = 500;

export interface HandoversDeps {
  readonly check: DirtyCheck;
  readonly delays: DelayedStarts;
  readonly concerns: (service: Service) => boolean;
}

/**
 * Nothing stops before its replacement can start. A new task stands by while the old one runs, and only when its node
 * has prepared it, with the image, is the old one told to stop. All that matters is in the store, so this also holds
 * for the retries of a paused update, and under the next leader.
 */
export class Handovers {
  /** Tasks that stand by, by service. */
  readonly #standbys = new SetMap<string, string>();
  /** The task that stands by, by the id of the old one. */
  readonly #byIncumbent = new Map<string, string>();
  /** By service: new tasks that do not run yet, although the old ones were told to stop. */
  readonly #underWay = new SetMap<string, string>();
  /** By service: prepared tasks that wait for those in progress, so that the update's parallelism holds. */
  readonly #queued = new SetMap<string, string>();
  /** Prepared tasks that wait for other members of their replicated group, and when to look at them again. */
  readonly #members = new Set<string>();
  #membersDueMs = 0;
  readonly #due = new Set<string>();

  constructor(private readonly deps: HandoversDeps) {}

  /** Whether {@link observe} needs the changes of this task. */
  concerns(task: Task): boolean {
    return task.standby !== undefined || this.#byIncumbent.has(task.id) || this.#isUnderWay(task);
  }

  load(tasks: readonly Task[]): void {
    for (const task of tasks) if (isStandingBy(task)) this.#note(task);
  }

  observe(event: ObjectEvent): void {
    if (event.table === 'service') for (const id of this.#standbys.get(event.object.id)) this.#due.add(id);
    if (event.table !== 'task') return;
    const task = event.object;
    const isGone = event.kind === 'remove';
    if (event.kind === 'update' && event.oldObject.standby?.taskId !== task.standby?.taskId)
      this.#forget(event.oldObject);
    if (isStandingBy(task) && !isGone) this.#note(task);
    else if (task.standby !== undefined) this.#forget(task);
    const standbyId = this.#byIncumbent.get(task.id);
    if (standbyId !== undefined) this.#due.add(standbyId);
    if (!this.#isUnderWay(task) || !(isGone || !isRunnable(task) || isThrough(task))) return;
    this.#underWay.delete(task.serviceId, task.id);
    for (const id of this.#queued.get(task.serviceId)) this.#due.add(id);
  }

  get isBusy(): boolean {
    return this.#due.size + this.#members.size > 0;
  }

  get wakeAtMs(): number | undefined {
    return this.#members.size > 0 ? this.#membersDueMs : undefined;
  }

  async act(batch: Batch, now: Instant, pace: Pace): Promise<void> {
    if (now.monotonicMs >= this.#membersDueMs) {
      for (const id of this.#members) this.#due.add(id);
      this.#members.clear();
      this.#membersDueMs = now.monotonicMs + MEMBERS_POLL_MS;
    }
    for (const id of this.#due) {
      this.#due.delete(id);
      batch.update((tx) => this.#reconcile(tx, id, now));
      if (pace.isDue()) await pace.rest();
    }
  }

  #reconcile(tx: WriteTransaction, taskId: string, { nowMs, monotonicMs }: Instant): void {
    const task = tx.get('task', taskId);
    const service = task && tx.get('service', task.serviceId);
    if (task === undefined || service === undefined || !isStandingBy(task) || !this.deps.concerns(service)) return;
    const incumbent = incumbentFor(tx, task);
    if (incumbent !== undefined) {
      // The service was changed again, or rolled back.
      if (this.#isDirty(tx, service, task)) return tx.update('task', { ...task, desiredState: TaskState.SHUTDOWN });
      const old = withHealthNoted(tx, service, incumbent);
      if (!canTakeOver(tx, task)) return;
      if (!this.#hasTurn(tx, service)) return this.#queued.add(service.id, task.id);
      if (waitsAsMember(tx, service, old, nowMs)) return void this.#members.add(task.id);
      tx.update('task', { ...old, desiredState: TaskState.SHUTDOWN });
      this.#underWay.add(service.id, task.id);
    }
    this.#forget(task);
    tx.update('task', { ...task, standby: undefined });
    const before = tasksIn(tx, service, task).filter((other) => !isRunnable(other));
    const waitsFor = stoppingOf(startsFirst(tx, service, before) ? [] : before, (nodeId) => tx.get('node', nodeId));
    this.deps.delays.hold(task.id, { delayMs: 0, waitsFor }, monotonicMs);
  }

  // An outdated task may never run, and must not hold up the update that replaces it.
  #hasTurn(tx: ReadTransaction, service: Service): boolean {
    const { parallelism } = updateSettings(service, Infinity);
    const underWay = [...(parallelism === Infinity ? [] : this.#underWay.get(service.id))];
    if (underWay.length < parallelism) return true;
    const tasks = underWay.flatMap((id) => tx.get('task', id) ?? []);
    return tasks.filter((task) => !this.#isDirty(tx, service, task)).length < parallelism;
  }

  #isDirty(tx: ReadTransaction, service: Service, task: Task): boolean {
    return this.deps.check.isDirty(service, task, tx.get('node', task.nodeId));
  }

  #isUnderWay({ id, serviceId }: Task): boolean {
    return this.#underWay.get(serviceId).has(id);
  }

  #note({ id, serviceId, standby }: Task): void {
    this.#standbys.add(serviceId, id);
    this.#byIncumbent.set(standby?.taskId ?? '', id);
    this.#due.add(id);
  }

  #forget({ id, serviceId, standby }: Task): void {
    this.#standbys.delete(serviceId, id);
    this.#queued.delete(serviceId, id);
    const incumbentId = standby?.taskId ?? '';
    if (this.#byIncumbent.get(incumbentId) === id) this.#byIncumbent.delete(incumbentId);
  }
}

/** The replica on which a paused update has failed may be gone by now. */
function waitsAsMember(tx: ReadTransaction, service: Service, incumbent: Task, nowMs: number): boolean {
  const hasFailed = isPaused(service) && memberCount(service) > 1 && incumbent.wasHealthy === true;
  return hasFailed || awaitedMember(service, incumbent, objectsIn(tx), nowMs) !== undefined;
}

/** Notes that a member's own version works. After a crash it then restarts in that version, and goes on waiting. */
function withHealthNoted(tx: WriteTransaction, service: Service, incumbent: Task): Task {
  if (memberOf(service) === undefined || incumbent.wasHealthy === true || !isUp(incumbent)) return incumbent;
  tx.update('task', { ...incumbent, wasHealthy: true });
  return tx.get('task', incumbent.id) ?? incumbent;
}

function canTakeOver(tx: ReadTransaction, task: Task): boolean {
  if (hasEnded(task) || isLost(tx, task) || taskWait(task) !== undefined) return false;
  return (
    taskState(task) === TaskState.READY || (taskState(task) <= TaskState.PENDING && task.standby?.needsRoom === true)
  );
}
