import { CronPattern } from 'croner';

import { invalid, type SwarmError } from '../../../base/index.js';

/** Recurring times, as in the first five columns of a crontab. */
export interface Schedule {
  readonly minutes: ReadonlySet<number>;
  readonly hours: ReadonlySet<number>;
  readonly days: ReadonlySet<number>;
  readonly months: ReadonlySet<number>;
  /** 0 is Sunday. */
  readonly weekdays: ReadonlySet<number>;
  /** If days and weekdays are both given, a day matches if either does, as in every cron. */
  readonly eitherDay: boolean;
  /** Follows real hours when clocks change. Otherwise, each time of day occurs once a day. */
  readonly everyHour: boolean;
}

interface Field {
  readonly name: string;
  readonly least: number;
  readonly most: number;
  readonly words?: string;
}

/** In the order of a crontab, by croner's names. */
const FIELDS = {
  minute: { name: 'minute', least: 0, most: 59 },
  hour: { name: 'hour', least: 0, most: 23 },
  day: { name: 'day of the month', least: 1, most: 31 },
  month: { name: 'month', least: 1, most: 12, words: 'jan, feb and so on' },
  dayOfWeek: { name: 'day of the week', least: 0, most: 7, words: 'sun, mon and so on' },
} satisfies Record<string, Field>;

/** Leaves out croner's additions to a crontab: `L`, `W`, `#`, `?` and `+`. */
const CRONTAB_COLUMN = /^(?:[\d*,/-]|[a-z]{3})+$/;

const SHORTHANDS = ['@hourly', '@daily', '@midnight', '@weekly', '@monthly', '@yearly', '@annually'];

/** Parses an expression such as `0 3 * * *`. @throws SwarmError that names the wrong column. */
export function parseSchedule(text: string): Schedule {
  const trimmed = text.trim().toLowerCase();
  if (trimmed.startsWith('@') && !SHORTHANDS.includes(trimmed))
    throw invalid(`known words are ${SHORTHANDS.join(', ')}`);
  const pattern = trimmed.startsWith('@') ? new CronPattern(trimmed) : patternOf(trimmed.split(/\s+/));
  const [, hour = '', day = '', , weekday = ''] = pattern.pattern.split(' ');
  const valuesOf = (key: keyof typeof FIELDS): ReadonlySet<number> =>
    new Set(pattern[key].flatMap((isOn, at) => (isOn === 0 ? [] : at + FIELDS[key].least)));
  return {
    minutes: valuesOf('minute'),
    hours: valuesOf('hour'),
    days: valuesOf('day'),
    months: valuesOf('month'),
    weekdays: valuesOf('dayOfWeek'),
    eitherDay: !day.startsWith('*') && !weekday.startsWith('*'),
    everyHour: hour.startsWith('*'),
  };
}

/** Whether the schedule has times on this calendar day. */
export function isOnDay(schedule: Schedule, month: number, day: number, weekday: number): boolean {
  if (!schedule.months.has(month)) return false;
  const byDay = schedule.days.has(day);
  const byWeekday = schedule.weekdays.has(weekday);
  return schedule.eitherDay ? byDay || byWeekday : byDay && byWeekday;
}

function patternOf(columns: readonly string[]): CronPattern {
  if (columns.length !== 5) {
    throw invalid('must have five fields: minute, hour, day of the month, month, day of the week');
  }
  const fields = Object.values<Field>(FIELDS);
  const forCroner = fields.map((field, at) => {
    const column = columns[at] ?? '';
    if (!CRONTAB_COLUMN.test(column)) throw wrongColumn(field, column);
    return withPlainRanges(column, field);
  });
  try {
    return new CronPattern(forCroner.join(' '));
  } catch (error) {
    const at = Object.keys(FIELDS).indexOf((error as { readonly field?: string }).field ?? '');
    const field = fields[at];
    throw field === undefined ? error : wrongColumn(field, columns[at] ?? '');
  }
}

/** Spells out two forms of cronie: `5/2` runs to the last value, and Sunday may end a range, as in `5-0`. */
function withPlainRanges(column: string, field: Field): string {
  const closed = column.replaceAll(/(?<=^|,)(\w+)\//g, `$1-${field.most}/`);
  if (field !== FIELDS.dayOfWeek) return closed;
  return closed.replaceAll(/\b(?:sun|0+)\b/g, '0').replaceAll(/(?<!\b0)-0\b/g, '-7');
}

function wrongColumn({ name, least, most, words }: Field, column: string): SwarmError {
  const values = `a number from ${least} to ${most}${words === undefined ? '' : `, or ${words}`}`;
  return invalid(`${name}: ${JSON.stringify(column)} is not ${values}, nor a form such as "*", "1,5", "1-5" or "*/2"`);
}
