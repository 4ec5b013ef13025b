import {
  effectiveRestart,
  hasFailed,
  isComplete,
  msFromDuration,
  RestartPolicy_RestartCondition,
  type Service,
  type Task,
} from '../../api/index.js';
import { staysComplete } from '../../specs/completion.js';
import { createdAtMs, slotKey, statusTimestampMs } from './task.js';

/** Restarts of one slot with one version of its service. */
interface SlotHistory {
  specVersion: bigint | undefined;
  restarts: number;
  /** The newest restarts, oldest first. Kept only when the policy has a window. */
  recent: readonly Restart[];
}

/** When a replacement was created, and the restart delay for which it was held. */
interface Restart {
  readonly atMs: number;
  readonly delayMs: number;
}

/**
 * Counts the restarts of each slot, for the policy's limit of attempts. Kept in memory: a new leader rebuilds it from
 * the tasks that are still in the store.
 */
export class RestartHistory {
  readonly #services = new Map<string, Map<string, SlotHistory>>();

  /** Records a restart: `replacement` follows a task that has ended, and is held for the delay. */
  record(
    service: Service,
    replacement: Task,
    { nowMs, delayMs }: { readonly nowMs: number; readonly delayMs: number },
  ): void {
    const policy = effectiveRestart(replacement.spec?.restart);
    if (policy.maxAttempts === 0n) return;
    const slots = this.#services.get(replacement.serviceId) ?? new Map<string, SlotHistory>();
    this.#services.set(replacement.serviceId, slots);
    const key = slotKey(service, replacement);
    const version = replacement.specVersion?.index;
    let history = slots.get(key);
    if (history === undefined || (version !== undefined && version !== history.specVersion)) {
      history = { specVersion: version, restarts: 0, recent: [] };
      slots.set(key, history);
    }
    history.restarts++;
    const windowMs = msFromDuration(policy.window) ?? 0;
    if (windowMs === 0) return;
    const atMs = createdAtMs(replacement) ?? nowMs;
    history.recent = [...restartsWithin(history.recent, windowMs, atMs), { atMs, delayMs }];
  }

  forget(serviceId: string): void {
    this.#services.delete(serviceId);
  }

  /** Forgets a node that is gone. Global services and global jobs have a slot on each node. */
  forgetNode(nodeId: string): void {
    for (const slots of this.#services.values()) slots.delete(nodeId);
  }

  forgetSlot(serviceId: string, key: string): void {
    this.#services.get(serviceId)?.delete(key);
  }

  /** Whether the policy asks for a replacement of this task, which has ended or lost its node. */
  shouldRestart(service: Service, task: Task): boolean {
    const policy = effectiveRestart(task.spec?.restart);
    if (policy.condition === RestartPolicy_RestartCondition.NONE || staysComplete(service, task)) return false;
    if (policy.maxAttempts === 0n || !usesAttempt(task)) return true;
    const history = this.#services.get(task.serviceId)?.get(slotKey(service, task));
    if (history === undefined) return true;
    if (task.specVersion !== undefined && task.specVersion.index !== history.specVersion) return true;
    return this.#countedRestarts(history, task, msFromDuration(policy.window) ?? 0) < policy.maxAttempts;
  }

  #countedRestarts(history: SlotHistory, task: Task, windowMs: number): bigint {
    const endedAtMs = statusTimestampMs(task);
    if (windowMs === 0 || endedAtMs === undefined) return BigInt(history.restarts);
    // Restarts after the end of this task do not count against it.
    const before = history.recent.filter(({ atMs }) => atMs < endedAtMs);
    return BigInt(restartsWithin(before, windowMs, endedAtMs).length);
  }
}

/** Whether replacing this task counts as a restart. One that only lost its node, or was drained, has not failed. */
export function usesAttempt(task: Task): boolean {
  return hasFailed(task) || isComplete(task);
}

/**
 * The restarts in the window that ends now. Restart delays do not count towards the window. Otherwise the allowed
 * restarts could take longer than the window, and the service would restart forever.
 */
function restartsWithin(restarts: readonly Restart[], windowMs: number, nowMs: number): readonly Restart[] {
  // Restarts with a future time were recorded before a clock was set back.
  const past = restarts.filter(({ atMs }) => atMs <= nowMs);
  let usedMs = 0;
  let untilMs = nowMs;
  const first = past.findLastIndex(({ atMs, delayMs }) => {
    usedMs += Math.max(0, untilMs - atMs - delayMs);
    untilMs = atMs;
    return usedMs >= windowMs;
  });
  return past.slice(first + 1);
}
