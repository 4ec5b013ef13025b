// The limits within which standby copies are kept without anybody asking for them.

/** The shares of the target's disk that must stay free. Below `kept`, standby copies are deleted. */
export const DISK_SHARES = { afterFirstCopy: 0.25, afterRound: 0.15, kept: 0.1 };

/** A larger volume gets a standby copy only if its label asks for one. */
export const VOLUME_MAX = { bytes: 50 * 2 ** 30, files: 250_000 };

export function isWithinLimits({
  usedBytes = 0n,
  inodes = 0n,
}: Partial<Record<'usedBytes' | 'inodes', bigint | undefined>>): boolean {
  return usedBytes <= VOLUME_MAX.bytes && inodes <= VOLUME_MAX.files;
}

/** The longest pause of a volume's writers, and the same if its label asks for a standby copy. */
export const PAUSE_MS_MAX = { byDefault: 1_000, onRequest: 3_000 };

/** The shares of the time that pauses may take of a stack, and rounds of one core of a node. */
export const TIME_SHARES = { pauses: 0.002, processor: 0.02 };

/** What each node sends a day, beside first copies, since links may be metered. */
export const TRAFFIC_BYTES_DEFAULT = 50 * 2 ** 30;

export const ROUND_GAP_MS_MIN = 60_000;

/** An older copy is a warning. */
export const AGE_MS_MAX = 60 * 60_000;
