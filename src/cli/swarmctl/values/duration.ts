import { durationFromNs, msFromTimestamp, timestampFromMs } from '../../../api/index.js';
import { readDurationNs } from '../../../base/index.js';
import { badValue } from '../usage-error.js';

type Duration = ReturnType<typeof durationFromNs>;
type Timestamp = ReturnType<typeof timestampFromMs>;

/** Maximum duration in Go, and so in SwarmKit. */
const NANOSECONDS_MAX = (1n << 63n) - 1n;

const ALLOWED = 'write a duration such as 500ms, 10s, 1m30s, 2h or 7d (not negative)';

export function parseNanoseconds(flag: string, text: string): bigint {
  const total = readDurationNs(text);
  if (total === undefined || total > NANOSECONDS_MAX) throw badValue(flag, text, ALLOWED);
  return total;
}

export function parseDuration(flag: string, text: string): Duration {
  return durationFromNs(parseNanoseconds(flag, text));
}

export function parseMilliseconds(flag: string, text: string): number {
  return Number(parseNanoseconds(flag, text)) / 1e6;
}

/** An RFC 3339 date. The end may be omitted, and a blank may separate day and time, as in logs. */
const DATE = /^(\d{4}-\d\d-\d\d)(?:[T ](\d\d)(:\d\d)?(:\d\d(?:\.\d+)?)?)?(Z|[+-]\d\d:\d\d)?$/;

/**
 * Parses a point in time: a duration before now, an RFC 3339 date or the start of one, or Unix seconds. As in docker, a
 * date without a zone is in the user's time zone, even without a time.
 */
export function parseSince(flag: string, text: string, nowMs: number): Timestamp {
  if (/^\d{1,11}(\.\d{1,9})?$/.test(text)) return timestampFromMs(Number(text) * 1000);
  if (readDurationNs(text) !== undefined) return timestampFromMs(nowMs - parseMilliseconds(flag, text));
  const [match, day = '', hour = '00', minute = ':00', second = '', zone = ''] = DATE.exec(text) ?? [];
  const ms = match === undefined ? NaN : Date.parse(`${day}T${hour}${minute}${second}${zone}`);
  if (Number.isNaN(ms)) {
    throw badValue(flag, text, 'write a duration (10m), a date (2026-01-31T12:00:00Z) or seconds since 1970');
  }
  return timestampFromMs(ms);
}

export function parsePeriod(flags: { readonly since?: string; readonly until?: string }, nowMs: number) {
  const [sinceMs, untilMs] = (['since', 'until'] as const).map((name) =>
    flags[name] === undefined ? undefined : msFromTimestamp(parseSince(`--${name}`, flags[name], nowMs)),
  );
  const warnings = [flags.since, flags.until]
    .filter((text = '') => /^[1-9]\d{0,5}$/.test(text))
    .map((text) => `${text} is read as seconds since 1970; for a duration, add a unit, as in ${text}m or ${text}h`);
  return { sinceMs, untilMs, warnings };
}
