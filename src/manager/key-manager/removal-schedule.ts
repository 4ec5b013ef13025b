// A removed node knows all three keys of each subsystem, so it takes three rotations to shut it out. A node that misses
// one rotation still shares keys with the others, and one that misses two does not. So each rotation waits for all nodes,
// but only for as long as the last one still comes within ten minutes.
import type { LostNode } from '../../api/index.js';
import { MINUTE_MS, SECOND_MS } from '../../base/index.js';
import { KEY_SUBSYSTEMS, type KeyRing } from './rotate-keys.js';

/** Least time between two rotations. Nodes also need it to find a new leader, which takes a stock engine up to 20 s. */
export const ROTATION_GAP_MS = 30 * SECOND_MS;
/** The last rotation is due this long after a removal. */
const LAST_ROTATION_MS = 9 * MINUTE_MS;
/** A node that has missed a rotation counts as down after three heartbeat periods. */
const SETTLE_HEARTBEATS = 4;

/** All times are monotonic. */
export interface RemovalFacts {
  readonly removals: readonly { readonly removedMs: number; readonly rotationsLeft: number }[];
  /** The last rotation, or the start of this leader. */
  readonly rotatedMs: number;
  /** Since when all nodes have been ready; Infinity if one is not. */
  readonly readySinceMs: number;
  readonly heartbeatPeriodMs: number;
}

/** When removals need the next rotation; Infinity if they need none. */
export function removalRotationMs({ removals, rotatedMs, readySinceMs, heartbeatPeriodMs }: RemovalFacts): number {
  const deadlinesMs = removals
    .filter(({ rotationsLeft }) => rotationsLeft > 0)
    .map(({ removedMs, rotationsLeft }) => removedMs + LAST_ROTATION_MS - (rotationsLeft - 1) * ROTATION_GAP_MS);
  if (deadlinesMs.length === 0) return Infinity;
  const settleMs = Math.max(ROTATION_GAP_MS, SETTLE_HEARTBEATS * heartbeatPeriodMs);
  const safeMs = Math.max(readySinceMs, rotatedMs) + settleMs;
  return Math.max(rotatedMs + ROTATION_GAP_MS, Math.min(safeMs, ...deadlinesMs));
}

/** The number of rotations until none of the node's keys is left. */
export function rotationsLeft({ networkBootstrapKeys }: KeyRing, { keyTime }: LostNode): number {
  const known = networkBootstrapKeys.filter(({ lamportTime }) => lamportTime <= keyTime);
  return Math.max(...KEY_SUBSYSTEMS.map((name) => known.filter(({ subsystem }) => subsystem === name).length));
}
