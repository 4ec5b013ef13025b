import {
  hasEnded,
  isRunnable,
  TaskState,
  taskState,
  UpdateConfig_FailureAction,
  type Service,
  type Task,
} from '../../api/index.js';
import { monotonicAt, type Instant } from '../../base/index.js';
import { staysComplete } from '../../specs/completion.js';
import { hasLostOwner } from '../../specs/groups.js';
import { rollbackReplacesFiles } from '../../specs/replaced-mounts.js';
import type { ObjectEvent } from '../../store/index.js';
import type { Slot } from './slot.js';
import { isUnschedulable, isThrough, isUp, slotKey, statusTimestampMs } from './task.js';
import { updateSettings, type UpdateSettings } from './update-settings.js';
import type { UpdateVerdict } from '../../specs/update-status.js';

/** What happened to a slot when its turn came. */
export type SlotOutcome =
  /** Nothing is left to wait for. */
  | { readonly kind: 'done' }
  /** A new task was created. The slot is done when it runs or has ended, and the old one has stopped. */
  | { readonly kind: 'replaced'; readonly taskId: string; readonly startsFirst: boolean; readonly wasVacant?: boolean }
  /** A matching task exists but does not run yet. The slot is done when it runs or has ended. */
  | { readonly kind: 'kept'; readonly taskId: string }
  /** The same, but the restart policy has made the task. The slot is also done when no node has capacity for it. */
  | { readonly kind: 'restarted'; readonly taskId: string }
  /** Start-first: the new task has failed. The old ones stay until a replacement runs. */
  | { readonly kind: 'unrelieved' }
  /** Start-first: the new task runs, and the hold rule keeps the old ones. */
  | { readonly kind: 'held' };

/** A slot whose turn has begun, and which still waits for a task. */
interface SlotWork {
  readonly key: string;
  readonly kind: 'replaced' | 'kept' | 'restarted';
  /** Whether old tasks run until this one does. */
  readonly startsFirst?: boolean;
  /** Whether the slot had no node when its turn came. */
  readonly wasVacant?: boolean;
}

/** What was done before an update run began. Each task belongs to a different slot, and no such slot is dirty. */
interface EarlierWork {
  /** Tasks that an earlier leader, or an earlier run, created for the same update. */
  readonly made: readonly Task[];
  /** New tasks that match the service again, in slots that an earlier update has taken down. */
  readonly unfinished: readonly Task[];
  readonly now: Instant;
}

/** Once this many new tasks have found no node, an update replaces further tasks without one in growing groups. */
const VACANT_FOR_GROUPS = 16;
const GROUP_MAX = 500;

const NO_WORK: EarlierWork = { made: [], unfinished: [], now: { nowMs: 0, monotonicMs: 0 } };

/**
 * One update of one service, as a state machine. It decides when each slot is replaced, which new tasks count as
 * failed, and how the update ends. It does not use the store: the supervisor reports events to it and carries out its
 * decisions.
 */
export class UpdateRun {
  readonly settings: UpdateSettings;
  readonly #slotCount: number;
  /** Slots in the order of their turns. Those before `#next`, and those not in `#waiting`, have had theirs. */
  readonly #queue: string[];
  #next = 0;
  readonly #waiting: Set<string>;
  /** Waiting slots that may be down. If they are, their turn comes first, so that no more slots than needed are down. */
  readonly #suspects = new Set<string>();
  /** Slots that wait for a task, by the id of that task. */
  readonly #works = new Map<string, SlotWork>();
  /** The ids of the same tasks, by slot. */
  readonly #awaited = new Map<string, string>();
  /** Those of these slots that no node has capacity for. They are down anyway, so they hold up no other slot. */
  readonly #vacant = new Set<string>();
  /** Slots that have changed since {@link findVacant}. */
  readonly #changed = new Set<string>();
  /** Slots whose awaited task was given up in progress. They wait for its replacement instead. */
  readonly #bereft = new Set<string>();
  /** When the pauses after finished slots end, earliest first. All pauses are equally long. */
  #pauses: number[] = [];
  /** Tasks that this update has created, with the time when they began to run; undefined: not yet. */
  readonly #created = new Map<string, number | undefined>();
  readonly #failed = new Set<string>();
  /** Created tasks that take the place of a server. */
  readonly #mustRun = new Set<string>();
  /** Start-first slots whose new task runs, so that the old ones can stop. */
  #relieved: string[] = [];
  /** Start-first slots whose new task has failed. The old ones stay until a replacement runs. */
  readonly #unrelieved = new Set<string>();
  /** Start-first slots whose old tasks the hold rule keeps. */
  readonly #held = new Set<string>();
  #monitorUntilMs: number | undefined;
  #verdict: UpdateVerdict | undefined;
  #stopped = false;

  constructor(
    readonly service: Service,
    dirtySlots: readonly Slot[],
    { made, unfinished, now }: EarlierWork = NO_WORK,
  ) {
    this.#slotCount = dirtySlots.length + made.length + unfinished.length;
    this.settings = updateSettings(service, this.#slotCount);
    this.#queue = dirtySlots.map(([task]) => slotKey(service, task));
    this.#waiting = new Set(this.#queue);
    for (const slot of dirtySlots) if (!slot.some(isUp)) this.#suspects.add(slotKey(service, slot[0]));
    for (const task of made) this.#takeOver(task, now);
    for (const task of unfinished) if (!isThrough(task)) this.#awaitTask(task, 'kept');
    this.#pauses.sort((left, right) => left - right);
  }

  // Counts the task as in progress, or its pause as begun, so that the update does not exceed its parallelism.
  #takeOver(task: Task, now: Instant): void {
    if (!isThrough(task)) {
      this.#created.set(task.id, undefined);
      return this.#awaitTask(task, 'replaced');
    }
    const runningSinceMs = monotonicAt(statusTimestampMs(task) ?? Infinity, now);
    this.#created.set(task.id, runningSinceMs);
    const pauseUntilMs = runningSinceMs + this.settings.delayMs;
    if (pauseUntilMs > now.monotonicMs) this.#pauses.push(pauseUntilMs);
  }

  #awaitTask(task: Task, kind: SlotWork['kind']): void {
    this.#addWork(task.id, { key: slotKey(this.service, task), kind });
  }

  #addWork(taskId: string, work: SlotWork): void {
    this.#works.set(taskId, work);
    this.#awaited.set(work.key, taskId);
    this.#changed.add(work.key);
  }

  /** Judges the slots in progress that have changed. Returns whether some are left. Call it before {@link takeTurns}. */
  findVacant(isVacant: (key: string, wasVacant: boolean) => boolean, slotsMax: number): boolean {
    let left = slotsMax;
    for (const key of this.#changed) {
      if (left-- === 0) break;
      this.#changed.delete(key);
      const work = this.#works.get(this.#awaited.get(key) ?? '');
      if (work !== undefined && isVacant(key, work.wasVacant === true || this.#vacant.has(key))) this.#vacant.add(key);
      else this.#vacant.delete(key);
    }
    return this.#changed.size > 0;
  }

  get vacantSlots(): ReadonlySet<string> {
    return this.#vacant;
  }

  get #busySlots(): number {
    return this.#works.size - this.#vacant.size;
  }

  /** Whether this update has created the task. */
  hasMade(taskId: string): boolean {
    return this.#created.has(taskId);
  }

  /** Counts the end of a created task as a failure even if the task has completed and is not restarted. */
  mustRun(taskId: string): void {
    this.#mustRun.add(taskId);
  }

  /** Takes the slots whose turn it is. Call {@link begun} for each of them. */
  takeTurns(monotonicMs: number, isDown: (key: string) => boolean, isHeld = false): readonly string[] {
    for (const key of this.#bereft) this.#slotDone(key, monotonicMs);
    this.#bereft.clear();
    this.#pauses = this.#pauses.filter((untilMs) => untilMs > monotonicMs);
    if (this.#stopped || isHeld) return [];
    const free = Math.max(0, this.settings.parallelism - this.#busySlots - this.#pauses.length);
    const turns: string[] = [];
    for (const key of this.#suspects) {
      if (turns.length >= free) return turns;
      this.#suspects.delete(key);
      if (isDown(key) && this.#waiting.delete(key)) turns.push(key);
    }
    while (turns.length < free && this.#waiting.size > 0) {
      const key = this.#queue[this.#next++];
      if (key !== undefined && this.#waiting.delete(key)) turns.push(key);
    }
    return turns;
  }

  /**
   * Takes slots that have no node, beyond the parallelism: as many as have found none in the new version either. Such
   * slots hold up no others, but taken singly each would cost three commits.
   */
  takeVacantTurns(lacksNode: (key: string) => boolean): readonly string[] {
    if (this.#stopped || this.#vacant.size < VACANT_FOR_GROUPS || this.#pauses.length > 0) return [];
    const turns: string[] = [];
    for (const key of this.#suspects) {
      if (turns.length >= Math.min(this.#vacant.size, GROUP_MAX) - this.#busySlots || !lacksNode(key)) break;
      this.#suspects.delete(key);
      if (this.#waiting.delete(key)) turns.push(key);
    }
    return turns;
  }

  #queueAgain(key: string): void {
    this.#queue.push(key);
    this.#waiting.add(key);
    this.#suspects.add(key);
  }

  /** Reports what happened when a slot's turn came. */
  begun(key: string, outcome: SlotOutcome, monotonicMs: number): void {
    if (outcome.kind === 'done') return this.#slotDone(key, monotonicMs);
    if (outcome.kind === 'held') return this.hold(key);
    if (outcome.kind === 'unrelieved') {
      this.#unrelieved.add(key);
      return this.#pauseAfterSlot(monotonicMs);
    }
    this.#addWork(outcome.taskId, { key, ...outcome });
    if (outcome.kind === 'replaced') this.#created.set(outcome.taskId, undefined);
  }

  /** Takes the slots whose old tasks can stop because a new one runs. */
  takeRelieved(): readonly string[] {
    const relieved = [...new Set([...this.#relieved, ...this.#held])];
    this.#relieved = [];
    this.#held.clear();
    return relieved;
  }

  /** Reports that the hold rule keeps the old tasks of a slot. {@link takeRelieved} returns it again. */
  hold(key: string): void {
    this.#held.add(key);
  }

  /** Reports whether the old tasks of a slot were stopped, or must stay for now. */
  relieved(key: string, done: boolean): void {
    if (done) this.#unrelieved.delete(key);
    else this.#unrelieved.add(key);
  }

  /** Processes a change of one of the service's tasks. */
  observe(event: ObjectEvent & { readonly table: 'task' }, monotonicMs: number): void {
    const task = event.object;
    const key = slotKey(this.service, task);
    if (event.kind === 'create' && this.#bereft.delete(key)) this.#awaitTask(task, 'kept');
    this.#changed.add(key);
    if (this.#waiting.has(key) && (event.kind === 'remove' || !isUp(task))) this.#suspects.add(key);
    this.#observeWork(task, event.kind === 'remove', monotonicMs);
    // The old tasks can stop when another one runs. If they are gone already, nothing has to wait any more.
    const isRelief = event.kind === 'remove' || !isRunnable(task) || taskState(task) === TaskState.RUNNING;
    if (isRelief && this.#unrelieved.delete(key)) {
      // If somebody deleted the task that the slot waited for, the slot needs another turn.
      const isDeleted = event.kind === 'remove' && isRunnable(task);
      if (isDeleted && !this.#stopped) this.#queueAgain(key);
      else this.#relieved.push(key);
    }
    if (event.kind !== 'remove' && hasEnded(task)) this.#observeFailure(task, monotonicMs);
  }

  #observeWork(task: Task, removed: boolean, monotonicMs: number): void {
    const work = this.#works.get(task.id);
    if (work === undefined) return;
    // A task that is given up in progress has lost its node, which may never report how the task ended.
    const isGivenUp = !isRunnable(task);
    const isHopeless = work.kind === 'restarted' && isUnschedulable(task);
    if (!(removed || isGivenUp || isHopeless || isThrough(task))) return;
    this.#works.delete(task.id);
    if (removed) {
      // Somebody deleted the new task. The slot needs another turn.
      this.#queueAgain(work.key);
      return;
    }
    if (isGivenUp && !hasEnded(task) && !work.startsFirst) {
      this.#bereft.add(work.key);
      return;
    }
    if (work.kind !== 'replaced') return this.#slotDone(work.key, monotonicMs);
    this.#created.set(task.id, monotonicMs);
    if (!work.startsFirst) return this.#slotDone(work.key, monotonicMs);
    this.#pauseAfterSlot(monotonicMs);
    // If this task did not run, another one in its slot may run by now, and its event has already passed.
    this.#relieved.push(work.key);
  }

  #observeFailure(task: Task, monotonicMs: number): void {
    const { failureAction, failureRatioMax } = this.settings;
    const monitorMs = this.#monitorUntilMs === undefined ? this.settings.monitorMs : this.settings.lastMonitorMs;
    if (this.#stopped || failureAction === UpdateConfig_FailureAction.CONTINUE) return;
    if (!this.#created.has(task.id) || this.#failed.has(task.id)) return;
    // A task that was told to stop, because its node is drained or lost, says nothing about the new version.
    if (!isRunnable(task) || hasLostOwner(task)) return;
    if (staysComplete(this.service, task) && !this.#mustRun.has(task.id)) return;
    const runningSinceMs = this.#created.get(task.id);
    if (runningSinceMs !== undefined && monotonicMs - runningSinceMs > monitorMs) return;
    this.#failed.add(task.id);
    // The ratio is a 32-bit float on the wire, so the share to compare must be one, too.
    if (Math.fround(this.#failed.size / this.#slotCount) <= failureRatioMax) return;
    // Only a user can give up what the new tasks have written. A first task that was rejected has written nothing.
    const mayHaveWritten = this.#created.size > 1 || taskState(task) !== TaskState.REJECTED;
    const losesFiles = mayHaveWritten && rollbackReplacesFiles(this.service);
    const kind = failureAction === UpdateConfig_FailureAction.ROLLBACK && !losesFiles ? 'rolledBack' : 'paused';
    this.#verdict = { kind, failedTaskId: task.id };
    this.#stopped = true;
  }

  /** Takes the verdict, once there is one. */
  takeVerdict(monotonicMs: number): UpdateVerdict | undefined {
    if (!this.#allSlotsDone()) this.#monitorUntilMs = undefined;
    else if (!this.#stopped) {
      this.#monitorUntilMs ??= monotonicMs + this.settings.lastMonitorMs;
      if (monotonicMs >= this.#monitorUntilMs) {
        this.#verdict = { kind: 'completed' };
        this.#stopped = true;
      }
    }
    const verdict = this.#verdict;
    this.#verdict = undefined;
    return verdict;
  }

  /** Replaces no further slots. Old tasks that are still there stop once a new one runs. */
  stop(): void {
    this.#stopped = true;
    this.#relieved = [...this.#waiting];
  }

  /** Whether the update has its verdict. It replaces no further slots, but tasks may still be in progress. */
  get hasStopped(): boolean {
    return this.#stopped;
  }

  /** Whether nothing is left to do or to wait for. */
  get isOver(): boolean {
    return (
      this.#stopped &&
      this.#verdict === undefined &&
      this.#works.size + this.#unrelieved.size + this.#held.size + this.#relieved.length === 0
    );
  }

  /** When to check again even if nothing happens. */
  get wakeAtMs(): number | undefined {
    if (this.#stopped) return undefined;
    if (this.#waiting.size > 0) return this.#pauses[0];
    return this.#monitorUntilMs;
  }

  #allSlotsDone(): boolean {
    // If no slot has a node, nothing has tried the new version yet.
    if (this.#vacant.size >= this.#slotCount) return false;
    return this.#waiting.size + this.#busySlots + this.#held.size === 0 && this.#relieved.length === 0;
  }

  #slotDone(key: string, monotonicMs: number): void {
    this.#unrelieved.delete(key);
    this.#pauseAfterSlot(monotonicMs);
  }

  // After the last slot, no pause is needed.
  #pauseAfterSlot(monotonicMs: number): void {
    if (this.settings.delayMs > 0 && this.#waiting.size > 0) this.#pauses.push(monotonicMs + this.settings.delayMs);
  }
}
