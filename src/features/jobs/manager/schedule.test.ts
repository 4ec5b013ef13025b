import fc from 'fast-check';
import { describe, expect, it } from 'vitest';

import { latestTime, nextTime } from './schedule-times.js';
import { isOnDay, parseSchedule, type Schedule } from './schedule.js';
import { TimeZone } from './time-zone.js';

const MINUTE_MS = 60_000;
const HOUR_MS = 60 * MINUTE_MS;

/** The times of a schedule from one moment to another, in UTC. */
function timesBetween(expression: string, zone: string, from: string, to: string): readonly string[] {
  const [schedule, timeZone] = [parseSchedule(expression), new TimeZone(zone)];
  const times: string[] = [];
  for (let at = nextTime(schedule, timeZone, Date.parse(from) - 1); at !== undefined && at <= Date.parse(to); ) {
    times.push(new Date(at).toISOString().slice(0, 16));
    at = nextTime(schedule, timeZone, at);
  }
  return times;
}

describe('a schedule', () => {
  it.each([
    [
      '30 9-17/4 * * mon-fri',
      '2026-12-18',
      '2026-12-22',
      ['18T09:30', '18T13:30', '18T17:30', '21T09:30', '21T13:30', '21T17:30'],
    ],
    ['0 0 13 * fri', '2026-10-01', '2026-10-17', ['02T00:00', '09T00:00', '13T00:00', '16T00:00']],
    ['@monthly', '2026-01-15', '2026-03-15', ['01T00:00', '01T00:00']],
    ['0 12 29 feb *', '2096-01-01', '2105-01-01', ['29T12:00', '29T12:00']],
    ['30 4 * * 7', '2026-12-01', '2026-12-14', ['06T04:30', '13T04:30']],
  ])('%s', (expression, from, to, times) => {
    expect(timesBetween(expression, 'UTC', from, to).map((time) => time.slice(8))).toEqual(times);
  });

  it.each([
    ['* * * *', 'five fields'],
    ['60 * * * *', 'minute: "60" is not a number from 0 to 59'],
    ['* * 0 * *', 'day of the month: "0"'],
    ['* * * foo *', 'or jan, feb'],
    ['*/0 * * * *', 'minute: "*/0"'],
    ['* 5-1 * * *', 'hour: "5-1"'],
    ['1-2-3 * * * *', 'minute: "1-2-3"'],
    ['*/2/2 * * * *', 'minute: "*/2/2"'],
    ['@reboot', 'known words are @hourly'],
    ['1,, * * * *', 'minute: "1,,"'],
    ['0 0 L * *', 'day of the month: "l"'],
    ['0 0 15W * *', 'day of the month: "15w"'],
    ['0 0 * * fri#2', 'day of the week: "fri#2"'],
    ['0 0 * * 8', 'day of the week: "8"'],
  ])('refuses %s', (expression, problem) => {
    expect(() => parseSchedule(expression)).toThrow(problem);
  });
});

describe('when clocks change', () => {
  // Berlin: 02:00 becomes 03:00 on 29 March 2026, and 03:00 becomes 02:00 on 25 October 2026.
  const spring = ['2026-03-28T12:00Z', '2026-03-30T12:00Z'] as const;
  const autumn = ['2026-10-24T12:00Z', '2026-10-26T12:00Z'] as const;

  it('a skipped time runs at the end of the gap', () => {
    expect(timesBetween('30 2 * * *', 'Europe/Berlin', ...spring)).toEqual(['2026-03-29T01:00', '2026-03-30T00:30']);
  });

  it('several skipped times run once', () => {
    expect(timesBetween('*/20 2 29 3 *', 'Europe/Berlin', ...spring)).toEqual(['2026-03-29T01:00']);
  });

  it('a repeated time runs once', () => {
    expect(timesBetween('30 2 * * *', 'Europe/Berlin', ...autumn)).toEqual(['2026-10-25T00:30', '2026-10-26T01:30']);
  });

  it('an hourly schedule runs every real hour', () => {
    const hours = timesBetween('0 * * * *', 'Europe/Berlin', '2026-10-24T22:00Z', '2026-10-25T04:00Z');
    expect(hours).toHaveLength(7);
    expect(timesBetween('0 * * * *', 'Europe/Berlin', '2026-03-28T22:00Z', '2026-03-29T04:00Z')).toHaveLength(7);
  });

  it('a time skipped by a half-hour shift or at midnight runs at the end of the gap', () => {
    // Lord Howe: 02:00 becomes 02:30 on 4 October 2026. Santiago: 00:00 becomes 01:00 on 6 September 2026.
    const howe = timesBetween('15 2 * * *', 'Australia/Lord_Howe', '2026-10-03T12:00Z', '2026-10-04T12:00Z');
    expect(howe).toEqual(['2026-10-03T15:30']);
    const santiago = timesBetween('@daily', 'America/Santiago', '2026-09-05T12:00Z', '2026-09-06T12:00Z');
    expect(santiago).toEqual(['2026-09-06T04:00']);
  });

  it('a time in a gap that ends at midnight runs on the next day', () => {
    // Nuuk: 23:00 becomes 00:00 on 28 March 2026.
    const nuuk = timesBetween('30 23 * * *', 'America/Nuuk', '2026-03-28T12:00Z', '2026-03-29T12:00Z');
    expect(nuuk).toEqual(['2026-03-29T01:00']);
  });
});

describe('hourly schedules', () => {
  const ZONES = ['UTC', 'Europe/Berlin', 'America/New_York', 'Australia/Lord_Howe', 'Asia/Kathmandu', 'Pacific/Apia'];
  const column = (least: number, most: number) =>
    fc.oneof(
      fc.constant('*'),
      fc.integer({ min: least, max: most }).map(String),
      fc.integer({ min: 2, max: 20 }).map((step) => `*/${step}`),
    );

  /** Whether a wall clock in the zone shows a time of the schedule. */
  function isShown(schedule: Schedule, zone: TimeZone, atMs: number): boolean {
    const shown = new Date(atMs + zone.offsetMs(atMs));
    const isDay = isOnDay(schedule, shown.getUTCMonth() + 1, shown.getUTCDate(), shown.getUTCDay());
    return isDay && schedule.hours.has(shown.getUTCHours()) && schedule.minutes.has(shown.getUTCMinutes());
  }

  it('run exactly when a wall clock shows one of their times', () => {
    const start = Date.UTC(2026, 0, 1) / MINUTE_MS;
    fc.assert(
      fc.property(
        column(0, 59),
        fc.constantFrom('*', '*/2', '*/5'),
        fc.constantFrom(...ZONES),
        fc.integer({ min: start, max: start + 600_000 }),
        (minute, hour, name, at) => {
          const [schedule, zone] = [parseSchedule(`${minute} ${hour} * * *`), new TimeZone(name)];
          const from = at * MINUTE_MS;
          const next = nextTime(schedule, zone, from) ?? Infinity;
          for (let time = from + MINUTE_MS; time < Math.min(next, from + 12 * HOUR_MS); time += MINUTE_MS) {
            expect(isShown(schedule, zone, time)).toBe(false);
          }
          expect(isShown(schedule, zone, next)).toBe(true);
          expect(latestTime(schedule, zone, next)).toBe(next);
          expect(latestTime(schedule, zone, next - 1) ?? 0).toBeLessThanOrEqual(from);
        },
      ),
      { numRuns: 60 },
    );
  });
});

it.each([
  ['sat-sun', [0, 6]],
  ['5-0', [0, 5, 6]],
  ['mon-sun/3', [0, 1, 4]],
  ['3/2', [0, 3, 5]],
  ['0-sun', [0]],
  ['sun-sun', [0]],
])('takes Sunday as the end of the range %s', (range, days) => {
  expect([...parseSchedule(`0 3 * * ${range}`).weekdays]).toEqual(days);
});
