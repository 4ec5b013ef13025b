import { HEALTH_DEFAULTS, type ReportHealthWait } from '../../../agent/exec/index.js';
import { containerOfSpec, HealthWait, msFromDuration, unhealthyText, type Task } from '../../../api/index.js';
import type { Timer, WakeUp } from '../../../base/index.js';
import type { ContainerInspect, HealthSettings } from '../../../platform/docker-client/index.js';
import type { Engine } from '../engine/engine.js';
import { lastProbeOf } from './status.js';

const NS_PER_MS = 1e6;

/**
 * A patient task is one whose first-start label is `patient`: it gets more time to become healthy. Until then it is
 * probed at this interval. Engines before 25 keep the usual interval.
 */
const EARLY_INTERVAL_MS = 1_000;

/**
 * The interval for a task of an update, for which the user waits, and often the visitors too. The engine cannot slow
 * down later. So other tasks keep the longer one: after a reboot they all start at once, and at its very first start a
 * database may pass a quick probe with the temporary server that initializes it.
 */
const UPDATE_INTERVAL_MS = 200;

/** After this time its probes slow down to the usual interval. */
const EARLY_PERIOD_MS = 10 * 60_000;

/** The health check of a patient task. The engine fills in the rest from the image, and needs no `Test` for that. */
export function withEarlyProbes(
  { StartPeriod = 0, StartInterval = 0, ...check }: HealthSettings,
  { standby, hasWayBack }: Task,
): HealthSettings {
  const isOfUpdate = standby !== undefined || hasWayBack === true;
  const intervalMs = isOfUpdate ? UPDATE_INTERVAL_MS : EARLY_INTERVAL_MS;
  return {
    ...check,
    StartPeriod: Math.max(StartPeriod, EARLY_PERIOD_MS * NS_PER_MS),
    StartInterval: StartInterval || Math.min(check.Interval || Infinity, intervalMs * NS_PER_MS),
  };
}

/**
 * Decides whether a patient task has failed before it was first healthy. The engine cannot, because the container's
 * start period was extended for the early probes.
 */
export class FirstStart implements Disposable {
  #timer: Timer | undefined;
  #imageStartPeriodMs: number | undefined;

  constructor(
    private readonly task: Task,
    private readonly engine: Engine,
    private readonly report: ReportHealthWait | undefined,
  ) {}

  /** Whether the task has failed. `wakeUp` is notified when that may change by time alone. */
  async hasFailed(container: ContainerInspect, wakeUp: WakeUp, signal: AbortSignal): Promise<boolean> {
    this.#timer?.cancel();
    const { clock } = this.engine;
    const startedMs = Date.parse(container.State.StartedAt ?? '');
    const leftMs = startedMs + (await this.#allowedMs(container, signal)) - clock.nowMs();
    const probe = lastProbeOf(container);
    const isOverdue = leftMs <= 0 && probe !== undefined;
    if (isOverdue && this.task.hasWayBack === true) return true;
    this.report?.(isOverdue ? HealthWait.OVERDUE : HealthWait.STARTED, isOverdue ? unhealthyText(probe) : '');
    if (!isOverdue) this.#timer = clock.setTimer(Math.max(leftMs || 0, EARLY_INTERVAL_MS), () => wakeUp.notify());
    return false;
  }

  [Symbol.dispose](): void {
    this.#timer?.cancel();
  }

  /** The time after which the health check, as it was written, would have made the task unhealthy. */
  async #allowedMs({ Config, Image = '' }: ContainerInspect, signal: AbortSignal): Promise<number> {
    const { Interval = 0, Retries = 0 } = Config.Healthcheck ?? {};
    const written = msFromDuration(containerOfSpec(this.task.spec)?.healthcheck?.startPeriod);
    const startPeriodMs = written || (this.#imageStartPeriodMs ??= await this.#startPeriodOf(Image, signal));
    return startPeriodMs + (Retries || HEALTH_DEFAULTS.retries) * (Interval / NS_PER_MS || HEALTH_DEFAULTS.intervalMs);
  }

  async #startPeriodOf(imageId: string, signal: AbortSignal): Promise<number> {
    type Image = { readonly Config?: Pick<ContainerInspect['Config'], 'Healthcheck'> | null };
    const image = await this.engine.find<Image>(`/images/${imageId}/json`, signal);
    return (image?.Config?.Healthcheck?.StartPeriod ?? 0) / NS_PER_MS;
  }
}
