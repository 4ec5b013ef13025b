import { hash } from 'node:crypto';

import {
  create,
  createdMs,
  hasRolledItselfBack,
  isComplete,
  isJob,
  isPaused,
  isRunnable,
  isUpdating,
  msFromTimestamp,
  ServiceSpecSchema,
  statusMs,
  TaskState,
  taskState,
  UpdateStatus_UpdateState,
  type Service,
  type ServiceSpec,
  type Task,
  type TaskSpec,
} from '../../../api/index.js';
import { cached } from '../../../base/index.js';
import { hasNoNode, hasRunBefore, replicasWithoutNode } from '../../../specs/awaited-nodes.js';
import { staysComplete } from '../../../specs/completion.js';
import { replicasOf, THRESHOLDS, uptimeMs } from '../../../specs/replicas.js';
import { isHalted } from '../../../specs/stops.js';
import { by, type ReadTransaction } from '../../../store/index.js';

const { steadyMs, earlyMs, earlyAgainMs } = THRESHOLDS.revision;

/** A service has recovered when the next task has run this many times as long as the failed one. */
const RECOVERY_FACTOR = 2;

/** The exit code that Docker Engine gives the containers that were running when their machine lost its power. */
const POWER_CUT_EXIT_CODE = 255;

/** The start of the service's last update, if that has failed. It distinguishes one failure from the next. */
export function failedUpdateMs(service: Service): number | undefined {
  const hasFailed = service.updateStatus?.state === UpdateStatus_UpdateState.PAUSED || hasRolledItselfBack(service);
  return hasFailed ? msFromTimestamp(service.updateStatus?.startedAt) : undefined;
}

/** For how long the service has run as declared: -1 if it does not, infinity if it needs no tasks. */
export function runningMs(tx: ReadTransaction, service: Service, nowMs: number): number {
  if (isJob(service)) return Infinity;
  if (isUpdating(service) || isPaused(service) || isHalted(service)) return -1;
  const mode = service.spec?.mode;
  const all = tx.find('task', by.service(service.id));
  const tasks = all.filter(isRunnable);
  // A lost node is not the fault of a version that has run.
  const isRunning = (task: Task): boolean => taskState(task) === TaskState.RUNNING;
  if (tasks.some((task) => !isRunning(task) && !hasNoNode(task))) return -1;
  const running = tasks.filter(isRunning);
  const waiting = [...replicasWithoutNode(service, all, () => tx.find('node', by.all())).values()];
  const excused = waiting.filter((replica) => running.length > 0 || hasRunBefore(service, replica, nowMs));
  if (running.length + excused.reduce((sum, { live }) => sum + live.length, 0) < tasks.length) return -1;
  // Such as a migration that ends well and is not restarted.
  const done = all.filter((task) => isComplete(task) && taskDigest(task.spec) === taskDigest(service.spec?.task));
  const filled = new Set([...tasks, ...done].map(({ slot }) => Number(slot)));
  if (mode?.case === 'replicated' && filled.size < Number(mode.value.replicas)) return -1;
  return running.reduce((least, task) => Math.min(least, lifeMs(task, nowMs)), Infinity);
}

/**
 * If the history shows that this spec of the service crashes: how long its tasks must run to prove otherwise.
 * @param service may come from a revision.
 * @param sinceMs only the replicas that have crashed since then count.
 */
export function recoveryMs(tx: ReadTransaction, service: Service, nowMs: number, sinceMs = 0): number | undefined {
  const tasks = tx.find('task', by.service(service.id));
  if (isJob(service) || !tasks.some((task) => taskState(task) === TaskState.FAILED)) return undefined;
  const slots = replicasOf(service, tasks).map((replica) => replica.tasks);
  // A global service keeps the history of nodes that it has left.
  const counted = service.spec?.mode.case === 'global' ? slots.filter((slot) => slot.some(isRunnable)) : slots;
  const times = counted.flatMap((slot) => slotRecoveryMs(service, slot, nowMs, sinceMs) ?? []);
  const allowed = service.spec?.update?.maxFailureRatio ?? 0;
  return Math.fround(times.length / counted.length) > allowed ? times.reduce((a, b) => Math.max(a, b), 0) : undefined;
}

function slotRecoveryMs(service: Service, slot: readonly Task[], nowMs: number, sinceMs: number): number | undefined {
  const digest = taskDigest(service.spec?.task);
  const tasks = slot.toSorted((a, b) => createdMs(a) - createdMs(b));
  const hasSpec = (task: Task): boolean => taskDigest(task.spec) === digest;
  const failures = withoutPowerCut(
    tasks.filter((task, index) => hasFailedByItself(task, tasks[index + 1]) && hasSpec(task)),
  );
  const failed = failures.at(-1);
  const isRepeated = failures.filter((task) => lifeMs(task, nowMs) < earlyAgainMs).length > 1;
  if (failed === undefined || endedMs(failed) < sinceMs) return undefined;
  if (lifeMs(failed, nowMs) >= (isRepeated ? earlyAgainMs : earlyMs)) return undefined;
  const at = tasks.indexOf(failed);
  const neededMs = Math.max(steadyMs, RECOVERY_FACTOR * lifeMs(failed, nowMs));
  const isProof = (task: Task): boolean => staysComplete(service, task) || lifeMs(task, nowMs) >= neededMs;
  return tasks.slice(at + 1).some((task) => hasSpec(task) && isProof(task)) ? undefined : neededMs;
}

/**
 * Leaves out a failure that looks like a power cut, for a stock agent does not tell. Programs use that exit code too,
 * so several such failures count.
 */
function withoutPowerCut(failures: readonly Task[]): readonly Task[] {
  const others = failures.filter(({ status }) => status?.runtimeStatus.value?.exitCode !== POWER_CUT_EXIT_CODE);
  return failures.length - others.length > 1 ? failures : others;
}

/** A task that fails after it was replaced had been told to stop, or had lost its node. */
function hasFailedByItself(task: Task, next: Task | undefined): boolean {
  if (taskState(task) !== TaskState.FAILED || task.desiredState === TaskState.REMOVE) return false;
  if (task.status?.endedByItself === false) return false;
  return next === undefined || createdMs(next) >= statusMs(task);
}

/** How long a task has run. An ended task no longer shows when it started, so its creation counts. */
function lifeMs(task: Task, nowMs: number): number {
  return taskState(task) > TaskState.RUNNING ? Math.abs(endedMs(task) - createdMs(task)) : uptimeMs(task, nowMs);
}

/**
 * When a task ended. The node's own time counts if it is plausible, because its report may have waited for a leader.
 */
function endedMs(task: Task): number {
  const ownMs = msFromTimestamp(task.status?.timestamp);
  return ownMs >= createdMs(task) ? Math.min(ownMs, statusMs(task)) : statusMs(task);
}

const digestOf = cached((task: TaskSpec) =>
  specDigest({ ...create(ServiceSpecSchema), task: { ...task, placement: undefined, forceUpdate: 0n } }),
);

/** Identifies what a task runs, wherever it does. */
export function taskDigest(task: TaskSpec | undefined): string {
  return task === undefined ? '' : digestOf(task);
}

/** Fields that change while the spec means the same, and the name that every message has. */
const NOT_IN_DIGEST: ReadonlySet<string> = new Set(['secretName', 'configName', 'pullOptions', '$typeName']);

export function specDigest(spec: ServiceSpec): string {
  const text = JSON.stringify(spec, (key, value: unknown) => {
    if (NOT_IN_DIGEST.has(key)) return undefined;
    if (typeof value === 'bigint') return String(value);
    if (typeof value !== 'object' || value === null || Array.isArray(value)) return value;
    return Object.fromEntries(Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1)));
  });
  return hash('sha256', text, 'base64url').slice(0, 12);
}
