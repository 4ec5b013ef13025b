import { msFromDuration, unhealthyText } from '../../api/index.js';
import type { FailedProbe, HealthConfig } from '../../api/index.js';
import { Code, SwarmError } from '../../base/index.js';
import { ExitError } from './controller.js';

/** Values for timings that a health check omits or sets to zero. Source: Docker Engine. */
export const HEALTH_DEFAULTS = {
  intervalMs: 30_000,
  timeoutMs: 30_000,
  startPeriodMs: 0,
  startIntervalMs: 5_000,
  retries: 3,
} as const;

/** A health check with all defaults applied. */
export interface HealthCheck {
  /** The command and its arguments. */
  readonly command: readonly string[];
  readonly intervalMs: number;
  readonly timeoutMs: number;
  /** Failures within this time after the start do not count, until a probe succeeds. */
  readonly startPeriodMs: number;
  /** Interval between probes during the start period, until one succeeds. */
  readonly startIntervalMs: number;
  /** Failures in a row that make a task unhealthy. */
  readonly retries: number;
}

/**
 * The health check of a spec: `CMD` runs its arguments, `CMD-SHELL` a shell line. Undefined for none.
 * @throws SwarmError InvalidArgument for another kind of test.
 */
export function healthCheckOf(config: HealthConfig | undefined): HealthCheck | undefined {
  const [kind, ...rest] = config?.test ?? [];
  if (config === undefined || kind === undefined || kind === 'NONE') return undefined;
  if (kind !== 'CMD' && kind !== 'CMD-SHELL') {
    throw new SwarmError(
      Code.INVALID_ARGUMENT,
      `healthcheck.test: unknown kind ${JSON.stringify(kind)}, expected NONE, CMD or CMD-SHELL`,
    );
  }
  if (rest.length === 0) throw new SwarmError(Code.INVALID_ARGUMENT, `healthcheck.test: ${kind} needs a command`);
  return {
    command: kind === 'CMD' ? rest : ['/bin/sh', '-c', rest.join(' ')],
    intervalMs: msFromDuration(config.interval) || HEALTH_DEFAULTS.intervalMs,
    timeoutMs: msFromDuration(config.timeout) || HEALTH_DEFAULTS.timeoutMs,
    startPeriodMs: msFromDuration(config.startPeriod) || HEALTH_DEFAULTS.startPeriodMs,
    startIntervalMs: msFromDuration(config.startInterval) || HEALTH_DEFAULTS.startIntervalMs,
    retries: config.retries > 0 ? config.retries : HEALTH_DEFAULTS.retries,
  };
}

/** The result of all probes so far. */
export interface Health {
  readonly status: 'starting' | 'healthy' | 'unhealthy';
  /** Failures in a row, without those of the start period. */
  readonly failingStreak: number;
}

/** The health before the first probe. */
export const HEALTH_UNKNOWN: Health = { status: 'starting', failingStreak: 0 };

/** The health after a probe that began `sinceStartMs` after the start of the task. */
export function afterProbe(health: Health, check: HealthCheck, success: boolean, sinceStartMs: number): Health {
  if (success) return { status: 'healthy', failingStreak: 0 };
  if (health.status === 'starting' && sinceStartMs < check.startPeriodMs) return health;
  const failingStreak = health.failingStreak + 1;
  return { status: failingStreak >= check.retries ? 'unhealthy' : health.status, failingStreak };
}

/** Wait before the next probe, `sinceStartMs` after the start of the task. */
export function nextProbeInMs(health: Health, check: HealthCheck, sinceStartMs: number): number {
  const early = sinceStartMs < check.startPeriodMs && health.status === 'starting';
  return early ? check.startIntervalMs : check.intervalMs;
}

/** The error of a task that was stopped because of its health check. */
export function unhealthyExit(exitCode: number, probe?: FailedProbe): ExitError {
  return new ExitError(exitCode, unhealthyText(probe));
}
