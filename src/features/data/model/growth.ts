import { HOUR_MS } from '../../../base/index.js';

/** The time between two measurements of a container. It grows each time, because the engine has to visit every file. */
const REST = { firstMs: 30_000, factor: 4, maxMs: 6 * HOUR_MS };

/**
 * From this size on, a container counts as collecting files. It is more than the settings and caches that most programs
 * write when they start.
 */
const MANY_BYTES = 32 * 2 ** 20;

/** A smaller container counts too, once this many measurements have each found more than all before. */
const INCREASES_MIN = 3;

/** What the measurements of a container's own files have shown. */
export interface Growth {
  /** The largest size so far. */
  readonly bytes?: number | undefined;
  readonly increases: number;
  readonly restMs: number;
  readonly dueMs: number;
}

/** The state before the first measurement. */
export function unmeasured(nowMs: number): Growth {
  return { increases: 0, restMs: REST.firstMs, dueMs: nowMs + REST.firstMs };
}

/**
 * The state after one more measurement.
 * @param bytes undefined if the measurement has failed.
 */
export function measured(before: Growth, bytes: number | undefined, nowMs: number): Growth {
  const restMs = Math.min(before.restMs * REST.factor, REST.maxMs);
  const hasGrown = (bytes ?? 0) > (before.bytes ?? Infinity);
  const increases = before.increases + Number(hasGrown);
  return { bytes: hasGrown ? bytes : (before.bytes ?? bytes), increases, restMs, dueMs: nowMs + restMs };
}

/** Whether the container seems to keep data outside its volumes, which its next task would lose. */
export function collectsFiles({ bytes = 0, increases }: Growth): boolean {
  return bytes >= MANY_BYTES || increases >= INCREASES_MIN;
}
