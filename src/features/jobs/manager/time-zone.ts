import { DAY_MS, MINUTE_MS } from '../../../base/index.js';

/** The most formats that are kept. One zone has many spellings, because case does not matter. */
const FORMATS_MAX = 64;

/** By the name of the zone. Making one takes far longer than using it. */
const formats = new Map<string, Intl.DateTimeFormat>();

/** The local time in a time zone. */
export class TimeZone {
  readonly #format: Intl.DateTimeFormat;

  /** @throws RangeError if the zone is unknown. */
  constructor(readonly name: string) {
    this.#format =
      formats.get(name) ??
      new Intl.DateTimeFormat('en-US', {
        timeZone: name,
        calendar: 'gregory',
        numberingSystem: 'latn',
        hourCycle: 'h23',
        year: 'numeric',
        month: 'numeric',
        day: 'numeric',
        hour: 'numeric',
        minute: 'numeric',
        second: 'numeric',
      });
    if (formats.size < FORMATS_MAX) formats.set(name, this.#format);
  }

  /** The zone's offset from UTC at this moment, in milliseconds. */
  offsetMs(atMs: number): number {
    const parts: Record<string, number> = {};
    for (const { type, value } of this.#format.formatToParts(atMs)) parts[type] = Number(value);
    const { year = 0, month = 1, day = 1, hour = 0, minute = 0, second = 0 } = parts;
    return Date.UTC(year, month - 1, day, hour, minute, second) - Math.floor(atMs / 1000) * 1000;
  }

  /** The calendar day, as the number of days since 1970. */
  dayAt(atMs: number): number {
    return Math.floor((atMs + this.offsetMs(atMs)) / DAY_MS);
  }

  /** The offsets around a calendar day, and when the second one replaces the first: never if both are the same. */
  changeAround(day: number): { readonly beforeMs: number; readonly afterMs: number; readonly atMs: number } {
    // No zone is more than 14 hours away from UTC.
    let from = day * DAY_MS - 14 * 60 * MINUTE_MS;
    let to = (day + 1) * DAY_MS + 14 * 60 * MINUTE_MS;
    const beforeMs = this.offsetMs(from);
    const afterMs = this.offsetMs(to);
    if (beforeMs === afterMs) return { beforeMs, afterMs, atMs: Infinity };
    while (to - from > MINUTE_MS) {
      const middle = from + Math.floor((to - from) / 2 / MINUTE_MS) * MINUTE_MS;
      if (this.offsetMs(middle) === beforeMs) from = middle;
      else to = middle;
    }
    return { beforeMs, afterMs, atMs: to };
  }
}

/** Three-letter zone names that are unambiguous. */
const PLAIN_NAMES = new Set(['UTC', 'UCT', 'GMT', 'CET', 'EET', 'MET', 'WET', 'HST', 'PRC', 'ROC', 'ROK']);

/** What most people mean by an abbreviation. */
const LIKELY_ZONES: Readonly<Record<string, string>> = {
  ART: 'America/Buenos_Aires',
  AST: 'America/Halifax',
  BST: 'Europe/London',
  EST: 'America/New_York',
  MST: 'America/Denver',
  NST: 'America/St_Johns',
  SST: 'Pacific/Pago_Pago',
};

/** A warning for an abbreviation that is accepted, but may stand for an unexpected place: `BST` is Bangladesh. */
export function misleadingZone(name: string): string | undefined {
  const letters = name.toUpperCase();
  if (!/^[A-Z]{3}$/.test(letters) || PLAIN_NAMES.has(letters)) return undefined;
  try {
    const { timeZone } = new Intl.DateTimeFormat('en-US', { timeZone: name }).resolvedOptions();
    return `${name} means ${timeZone} here: write the name of a place, such as ${LIKELY_ZONES[letters] ?? timeZone}`;
  } catch {
    return undefined;
  }
}
