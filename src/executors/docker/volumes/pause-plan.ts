import { HEALTH_DEFAULTS } from '../../../agent/exec/index.js';
import { sleep } from '../../../base/index.js';
import type { ContainerInspect } from '../../../platform/docker-client/index.js';
import { findFreezer } from '../../../platform/system/freezer.js';
import { containerPath, type Engine } from '../engine/engine.js';
import { PLAIN_RUNTIME } from '../containers/status.js';

/** Allows for the time from a container's inspection until it is frozen, and from the limit until it runs again. */
const MARGIN_MS = 300;

/** The wait for a health check that is about to run. */
const WAIT = { stepMs: 250, stepsMax: 40 };

/**
 * After its own pause, the engine calls a container unhealthy until the next health check, and proxies drop it. So
 * containers are frozen through their cgroups where that is possible, which the engine does not notice.
 */
export interface PausePlan {
  /** The containers that the engine pauses. */
  readonly ids: readonly string[];
  /** The cgroup freezers of the other containers, from `findFreezer`. */
  readonly freezers: readonly string[];
  readonly limitMs: number;
}

/** Waits for a moment at which a pause of `neededMs` makes no container unhealthy. */
export async function planPause(
  engine: Engine,
  ids: readonly string[],
  { neededMs, limitMs }: { readonly neededMs: number; readonly limitMs: number },
  signal: AbortSignal,
): Promise<PausePlan> {
  for (let step = 0; ; step++) {
    const all = await Promise.all(ids.map((id) => examine(engine, id, signal)));
    const mayImprove = all.some(({ freezer, leftMs, bestMs }) => freezer && leftMs < neededMs && bestMs > neededMs);
    if (!mayImprove || step === WAIT.stepsMax) {
      const frozen = all.filter(({ freezer, leftMs }) => freezer !== undefined && leftMs >= neededMs);
      return {
        ids: all.filter((one) => !frozen.includes(one)).map(({ id }) => id),
        freezers: frozen.flatMap(({ freezer }) => freezer ?? []),
        limitMs: Math.min(limitMs, ...frozen.map(({ leftMs }) => leftMs)),
      };
    }
    await sleep(engine.clock, WAIT.stepMs, signal);
  }
}

/**
 * How long a container may be frozen before its health check, which fails meanwhile, runs out of retries. `leftMs`
 * counts from now, and `bestMs` from right after a successful check.
 */
export function freezeAllowance(
  { State: { Health }, Config: { Healthcheck } }: Pick<ContainerInspect, 'State' | 'Config'>,
  nowMs: number,
): { readonly leftMs: number; readonly bestMs: number } {
  if (Health === undefined || Health.Status === 'none') return { leftMs: Infinity, bestMs: Infinity };
  const intervalMs = (Healthcheck?.Interval ?? 0) / 1e6 || HEALTH_DEFAULTS.intervalMs;
  const retries = Healthcheck?.Retries || HEALTH_DEFAULTS.retries;
  const lastMs = Math.min(nowMs, Date.parse(Health.Log?.at(-1)?.End ?? '') || 0);
  const spareChecks = retries - 1 - (Health.FailingStreak ?? 0);
  return {
    leftMs: Math.max(0, lastMs + intervalMs - nowMs) + spareChecks * intervalMs - MARGIN_MS,
    bestMs: retries * intervalMs - MARGIN_MS,
  };
}

async function examine(engine: Engine, id: string, signal: AbortSignal) {
  const container = await engine.call<ContainerInspect>({ method: 'GET', path: `${containerPath(id)}/json` }, signal);
  const isPlain = container.State.Status === 'running' && PLAIN_RUNTIME.test(container.HostConfig?.Runtime ?? '');
  const freezer = isPlain ? await findFreezer(container.Id, container.State.Pid) : undefined;
  return { id, freezer, ...freezeAllowance(container, engine.clock.nowMs()) };
}
