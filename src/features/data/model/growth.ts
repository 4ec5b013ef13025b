/** The engine visits every file to measure a container, so each rest is four times as long as the one before. */
const REST = { firstMs: 30_000, factor: 4, maxMs: 6 * 3_600_000 };

/** More than the settings and caches that most programs write when they start. */
const MANY_BYTES = 32 * 2 ** 20;

/** Fewer bytes count once this many measurements have each found more than all before. */
const INCREASES_MIN = 3;

/** What the measurements of a container's own files have shown. */
export interface Growth {
  /** The largest size so far. */
  readonly bytes?: number | undefined;
  readonly increases: number;
  readonly restMs: number;
  readonly dueMs: number;
}

export function unmeasured(nowMs: number): Growth {
  return { increases: 0, restMs: REST.firstMs, dueMs: nowMs + REST.firstMs };
}

/** @param bytes undefined if the measurement has failed. */
export function measured(before: Growth, bytes: number | undefined, nowMs: number): Growth {
  const restMs = Math.min(before.restMs * REST.factor, REST.maxMs);
  const hasGrown = (bytes ?? 0) > (before.bytes ?? Infinity);
  const increases = before.increases + Number(hasGrown);
  return { bytes: hasGrown ? bytes : (before.bytes ?? bytes), increases, restMs, dueMs: nowMs + restMs };
}

export function collectsFiles({ bytes = 0, increases }: Growth): boolean {
  return bytes >= MANY_BYTES || increases >= INCREASES_MIN;
}
