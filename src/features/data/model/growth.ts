import { HOUR_MS } from '../../../base/index.js';

/**
 * The pause between two measurements of the files that a container has outside its volumes. The pause grows each time,
 * because for each measurement the engine has to visit every file.
 */
const REST = { firstMs: 30_000, factor: 4, maxMs: 6 * HOUR_MS };

/**
 * A container with at least this many bytes outside its volumes counts as collecting data there. The limit is above the
 * configuration files and caches that most programs write when they start.
 */
const MANY_BYTES = 32 * 2 ** 20;

/** A smaller container also counts as collecting data once this many measurements have each found a new maximum. */
const INCREASES_MIN = 3;

/** What the measurements have shown about the files that a container has outside its volumes. */
export interface Growth {
  /** The largest size so far. */
  readonly bytes?: number | undefined;
  /** How many measurements have found a new maximum. */
  readonly increases: number;
  /** The pause before the next measurement. */
  readonly restMs: number;
  /** When the next measurement is due, on the monotonic clock. */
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
