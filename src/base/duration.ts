export const SECOND_MS = 1_000;
export const MINUTE_MS = 60 * SECOND_MS;
export const HOUR_MS = 60 * MINUTE_MS;
export const DAY_MS = 24 * HOUR_MS;

/** Nanoseconds of each unit. Source: Go's time.ParseDuration, which has all but days. */
const UNITS: Readonly<Record<string, bigint>> = {
  ns: 1n,
  us: 1_000n,
  µs: 1_000n,
  μs: 1_000n,
  ms: 1_000_000n,
  s: 1_000_000_000n,
  m: 60_000_000_000n,
  h: 3_600_000_000_000n,
  d: 86_400_000_000_000n,
};

const PART = /(\d+(?:\.\d*)?|\.\d+) *(ns|us|µs|μs|ms|s|m|h|d) */g;
const WHOLE = new RegExp(`^\\+?(?:0|(?:${PART.source})+)$`);

/** Maximum number of significant digits after the point: a day has 8.64e13 nanoseconds. */
const FRACTION_DIGITS = 14;

/** Nanoseconds of a text such as `500ms`, `1h30m`, `1h 30m` or `7d`; undefined for any other. A day has 24 hours. */
export function readDurationNs(text: string): bigint | undefined {
  if (!WHOLE.test(text)) return undefined;
  let total = 0n;
  for (const [, amount = '', unit = ''] of text.matchAll(PART)) {
    const [whole = '', fraction = ''] = amount.split('.');
    const digits = whole + fraction.slice(0, FRACTION_DIGITS).padEnd(FRACTION_DIGITS, '0');
    total += (BigInt(digits) * (UNITS[unit] ?? 0n)) / 10n ** BigInt(FRACTION_DIGITS);
  }
  return total;
}

export function readDurationMs(text: string): number | undefined {
  const ns = readDurationNs(text);
  return ns === undefined ? undefined : Number(ns) / 1e6;
}
