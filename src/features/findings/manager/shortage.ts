import {
  createdMs,
  hasEnded,
  hasFailed,
  isComplete,
  isDown,
  isDrained,
  isPaused,
  isRunnable,
  msFromDuration,
  NodeStatus_State,
  statusMs,
  TaskState,
  taskState,
  updatedMs,
  type Service,
  type Task,
} from '../../../api/index.js';
import { THRESHOLDS, uptimeMs, type Replica } from '../../../specs/replicas.js';
import { sameTaskSpec, type DirtyCheck } from '../../../specs/task-dirty.js';
import type { ReadTransaction } from '../../../store/index.js';

/** A service whose tasks exit with 0 and have a restart delay of at least this is meant to run at intervals. */
const INTERVAL_MS = 60_000;

/** The key under which all replicas without a task are counted. */
const MISSING = '';

/** What the rules know about a service. */
export interface ServiceFacts {
  readonly tx: ReadTransaction;
  readonly service: Service;
  /** Of a job: only those of its current run. */
  readonly tasks: readonly Task[];
  readonly replicas: ReadonlyMap<string, Replica>;
  readonly check: DirtyCheck;
  readonly nowMs: number;
  /** The limit of this manager's heap. */
  readonly heapBytes?: number | undefined;
}

/** The replicas that a service lacks. */
export interface Shortage {
  readonly wanted: number;
  readonly working: number;
  /** The idle replicas that may still run on a node that has fallen silent. */
  readonly unknown: number;
  /** Since when nothing has worked in a slot. */
  readonly idleSinceMs: ReadonlyMap<string, number>;
  /** Since when nothing has worked in any slot. */
  readonly downSinceMs: number | undefined;
}

/** Counts the replicas of a service that work, and those that do not. A large service is added in parts. */
export class ReplicaCount {
  readonly #idleSinceMs = new Map<string, number>();
  #working = 0;
  #unknown = 0;

  /** @param before the last result. The store keeps only a few ended tasks, so it forgets when the crashes began. */
  constructor(private readonly before: Shortage | undefined) {}

  add(replicas: readonly Replica[], facts: ServiceFacts): void {
    for (const replica of replicas.filter((one) => isNeeded(one, facts))) {
      const { key, tasks: slot } = replica;
      if (slot.some((task) => serves(task, replica, facts)) || isIdleOnPurpose(slot, facts.service)) {
        this.#working++;
        continue;
      }
      this.#idleSinceMs.set(key, this.before?.idleSinceMs.get(key) ?? Math.min(facts.nowMs, idleSince(slot)));
      if (slot.some((task) => mayStillRun(task, facts))) this.#unknown++;
    }
  }

  /** Call it once, after all replicas were added. Undefined if the service lacks none. */
  shortage({ service, nowMs }: Pick<ServiceFacts, 'service' | 'nowMs'>): Shortage | undefined {
    const { before } = this;
    const [idleSinceMs, working] = [this.#idleSinceMs, this.#working];
    const mode = service.spec?.mode;
    const known = working + idleSinceMs.size;
    const wanted = mode?.case === 'replicated' ? Number(mode.value.replicas) : known;
    if (working >= wanted) return undefined;
    if (known < wanted) idleSinceMs.set(MISSING, before?.idleSinceMs.get(MISSING) ?? nowMs);
    const lastMs = [...idleSinceMs.values()].reduce((a, b) => Math.max(a, b));
    const downSinceMs = working > 0 ? undefined : (before?.downSinceMs ?? lastMs);
    return { wanted, working, unknown: this.#unknown, idleSinceMs, downSinceMs };
  }
}

/** Whether the service wants something to run there. Slots that it has given up keep their ended tasks for a while. */
export function isNeeded({ tasks: slot }: Replica, { tx, service, check }: ServiceFacts): boolean {
  if (slot.some(isRunnable)) return true;
  const [newest] = slot;
  if (newest === undefined || !(hasFailed(newest) || isComplete(newest))) return false;
  if (newest.slot !== 0n) return true;
  const node = tx.get('node', newest.nodeId);
  const isGone = isDown(node) || isDrained(node);
  return !isGone && check.fits(service, node);
}

function serves(task: Task, { ends }: Replica, { tx, nowMs }: ServiceFacts): boolean {
  if (taskState(task) !== TaskState.RUNNING) return false;
  // A task that is being stopped still works, unless its node is lost.
  if (!isRunnable(task) && tx.get('node', task.nodeId)?.status?.state !== NodeStatus_State.READY) return false;
  if (uptimeMs(task, nowMs) >= THRESHOLDS.finding.steadyMs) return true;
  const crashes = ends.filter((end) => isRecent(end, nowMs) && sameTaskSpec(end.spec, task.spec));
  return crashes.length < THRESHOLDS.finding.ends;
}

/** Whether the task was running when its node fell silent. The managers cannot know whether it still does. */
function mayStillRun(task: Task, { tx }: ServiceFacts): boolean {
  const node = tx.get('node', task.nodeId);
  return taskState(task) === TaskState.RUNNING && node !== undefined && node.status?.state !== NodeStatus_State.READY;
}

export function isRecent(end: Task, nowMs: number): boolean {
  return nowMs - statusMs(end) < THRESHOLDS.finding.recentMs;
}

/**
 * Whether the slot is idle on purpose: its last task completed, and the restart policy wants no other yet. A final end
 * does not count if it leaves a published port unserved, or has made an update fail.
 */
function isIdleOnPurpose(slot: readonly Task[], service: Service): boolean {
  const last = slot.find(hasEnded);
  const next = slot.find(isRunnable);
  if (last !== undefined && !isComplete(last)) return false;
  if (next === undefined) return last !== undefined && !isPaused(service) && !service.spec?.endpoint?.ports.length;
  if ((msFromDuration(next.spec?.restart?.delay) ?? 0) < INTERVAL_MS) return false;
  return next.desiredState === TaskState.READY;
}

function idleSince(slot: readonly Task[]): number {
  // A task that was held back for its restart delay has been due only since its last change.
  const dueMs = (task: Task): number => (taskState(task) >= TaskState.READY ? updatedMs(task) : createdMs(task));
  return slot.reduce((ms, task) => Math.max(ms, hasEnded(task) ? statusMs(task) : dueMs(task)), 0);
}
