import { invalid } from '../../../base/index.js';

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
  readonly names?: readonly string[];
}

const MONTHS = ['jan', 'feb', 'mar', 'apr', 'may', 'jun', 'jul', 'aug', 'sep', 'oct', 'nov', 'dec'];
const WEEKDAYS = ['sun', 'mon', 'tue', 'wed', 'thu', 'fri', 'sat'];

const MINUTE: Field = { name: 'minute', least: 0, most: 59 };
const HOUR: Field = { name: 'hour', least: 0, most: 23 };
const DAY: Field = { name: 'day of the month', least: 1, most: 31 };
const MONTH: Field = { name: 'month', least: 1, most: 12, names: ['', ...MONTHS] };
/** 7 is also Sunday. */
const WEEKDAY: Field = { name: 'day of the week', least: 0, most: 7, names: WEEKDAYS };

const SHORTHANDS: Readonly<Record<string, string>> = {
  '@hourly': '0 * * * *',
  '@daily': '0 0 * * *',
  '@midnight': '0 0 * * *',
  '@weekly': '0 0 * * 0',
  '@monthly': '0 0 1 * *',
  '@yearly': '0 0 1 1 *',
  '@annually': '0 0 1 1 *',
};

/** Parses an expression such as `0 3 * * *`. @throws Error that names the wrong column. */
export function parseSchedule(text: string): Schedule {
  const trimmed = text.trim().toLowerCase();
  const columns = (SHORTHANDS[trimmed] ?? trimmed).split(/\s+/);
  const [minute = '', hour = '', day = '', month = '', weekday = ''] = columns;
  if (trimmed.startsWith('@') && SHORTHANDS[trimmed] === undefined) {
    throw invalid(`known words are ${Object.keys(SHORTHANDS).join(', ')}`);
  }
  if (columns.length !== 5) {
    throw invalid('must have five fields: minute, hour, day of the month, month, day of the week');
  }
  const weekdays = valuesOf(weekday, WEEKDAY);
  return {
    minutes: valuesOf(minute, MINUTE),
    hours: valuesOf(hour, HOUR),
    days: valuesOf(day, DAY),
    months: valuesOf(month, MONTH),
    weekdays: new Set([...weekdays].map((value) => value % 7)),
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

function valuesOf(column: string, field: Field): ReadonlySet<number> {
  const values = new Set<number>();
  for (const part of column.split(',')) {
    const [range = '', step, ...rest] = part.split('/');
    const every = step === undefined ? 1 : numberOf(step, { name: 'step', least: 1, most: field.most });
    if (rest.length > 0) throw invalid(`${field.name}: ${part} has two steps`);
    const [from, to] = rangeOf(range, field, step !== undefined);
    if (to < from) throw invalid(`${field.name}: ${range} ends before it begins`);
    for (let value = from; value <= to; value += every) values.add(value);
  }
  return values;
}

function rangeOf(range: string, field: Field, hasStep: boolean): readonly [from: number, to: number] {
  if (range === '*') return [field.least, field === WEEKDAY ? 6 : field.most];
  const [first = '', last, ...rest] = range.split('-');
  if (rest.length > 0) throw invalid(`${field.name}: ${range} is not a range such as 1-5`);
  const from = numberOf(first, field);
  if (last === undefined) return [from, hasStep ? field.most : from];
  const to = numberOf(last, field);
  // Sunday may end a range, as in `sat-sun`. Source: cronie.
  return [from, field === WEEKDAY && to === 0 && from > 0 ? 7 : to];
}

function numberOf(text: string, { name, least, most, names }: Field): number {
  const named = text === '' ? -1 : (names?.indexOf(text) ?? -1);
  const value = named >= 0 ? named : /^\d{1,2}$/.test(text) ? Number(text) : NaN;
  if (value >= least && value <= most) return value;
  const words = names === undefined ? '' : `, or ${names.filter((each) => each !== '').join(', ')}`;
  throw invalid(`${name}: ${JSON.stringify(text)} is not a number from ${least} to ${most}${words}`);
}
