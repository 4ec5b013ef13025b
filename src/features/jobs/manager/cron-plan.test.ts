import { describe, expect, it } from 'vitest';

import { planCron, type CronView } from './cron-plan.js';
import type { ComparedRun } from './cron-state.js';
import { parseSchedule } from './schedule.js';
import { TimeZone } from './time-zone.js';

const HOUR_MS = 3_600_000;
const NOON = Date.UTC(2026, 0, 5, 12);

const at = (hours: number, changes: Partial<CronView> = {}): CronView => ({
  schedule: parseSchedule('@hourly'),
  zone: new TimeZone('UTC'),
  overlap: 'skip',
  runs: [],
  sinceMs: 0,
  deadlineMs: undefined,
  record: undefined,
  heldSinceMs: undefined,
  isNameTaken: () => false,
  nowMs: NOON + hours * HOUR_MS,
  ...changes,
});

function run(id: string, hours: number, changes: Partial<ComparedRun> = {}): ComparedRun {
  const createdMs = NOON + hours * HOUR_MS;
  return {
    id,
    timeMs: createdMs,
    createdMs,
    state: 'complete',
    endedMs: createdMs + 1000,
    name: id,
    stopped: undefined,
    isAlive: false,
    isWorking: false,
    isOutdated: false,
    unplaced: undefined,
    failure: undefined,
    ...changes,
  };
}

describe('a cron job', () => {
  it('runs late up to half an interval, then waits for the next time', () => {
    expect(planCron(at(0.49)).start).toBe(NOON);
    expect(planCron(at(0.5)).start).toBeUndefined();
    expect(planCron(at(0.5)).nextMs).toBe(NOON + HOUR_MS);
  });

  it('does not start for times before its creation, nor twice for one time', () => {
    expect(planCron(at(0.1, { sinceMs: NOON })).start).toBeUndefined();
    expect(planCron(at(0.1, { runs: [run('a', 0)] })).start).toBeUndefined();
  });

  it('waits while its clock is behind the newest run', () => {
    expect(planCron(at(0.1, { runs: [run('a', 5)] })).start).toBeUndefined();
    expect(planCron(at(6, { runs: [run('a', 5)] })).start).toBe(NOON + 6 * HOUR_MS);
  });

  it('skips a time at which an earlier run was still in progress', () => {
    const long = run('a', -1, { endedMs: NOON + 60_000 });
    expect(planCron(at(0.1, { runs: [long] })).start).toBeUndefined();
    expect(planCron(at(0.1, { runs: [long], overlap: 'allow' })).start).toBe(NOON);
  });

  it('looks again in time when it waits for a run by hand', () => {
    const ended = run('a', 0.1, { timeMs: undefined });
    const runs = [{ ...ended, state: 'running' as const, endedMs: undefined }];
    const record = { untilMs: NOON - HOUR_MS, skipped: [] };
    const nowMs = planCron(at(0.1, { runs, record })).nextMs;
    expect(planCron(at(0, { nowMs, record, runs: [ended] })).start).toBe(NOON);
    expect(planCron(at(0, { nowMs, record, runs })).skip).toMatchObject([{ reason: 'overlap' }]);
  });

  it('never has more than 25 runs at once', () => {
    const running = (count: number) =>
      Array.from({ length: count }, (_, index) =>
        run(`r${index}`, -1 - index, { state: 'running', endedMs: undefined }),
      );
    expect(planCron(at(0, { overlap: 'allow', runs: running(24) })).start).toBe(NOON);
    expect(planCron(at(0, { overlap: 'allow', runs: running(25) })).start).toBeUndefined();
  });

  it('keeps the last three ended runs, the last failed one, and the one that holds the newest time', () => {
    const byHand = ['x', 'y', 'z'].map((id, index) => run(id, 0.1 + index / 10, { timeMs: undefined }));
    const failed = run('f', -3, { state: 'failed' });
    const runs = [run('a', -4), failed, run('b', -1), run('c', 0), ...byHand];
    expect(planCron(at(0.45, { runs })).remove).toEqual(['b', 'a']);
  });
});

describe('the record of a cron job', () => {
  const record = { untilMs: NOON - HOUR_MS, skipped: [] };
  const skipped = (view: CronView): string[] => planCron(view).skip.map(({ count, reason }) => `${count} ${reason}`);

  it('has no times from before it existed, or before the last run of an earlier release', () => {
    expect(skipped(at(5.6))).toEqual([]);
    expect(skipped(at(5.6, { record, runs: [run('a', 4)] }))).toEqual(['1 late']);
  });

  it('tells times without a leader from those of a hold, and has each once', () => {
    const view = at(50.1, { record, heldSinceMs: NOON + 1.5 * HOUR_MS });
    expect(skipped(view)).toEqual(['2 late', '48 hold']);
    expect(skipped({ ...view, record: planCron(view).record })).toEqual([]);
  });

  it('names a taken name and too many runs, and such a time does not start later', () => {
    const runs = Array.from({ length: 25 }, () => run('a', -1, { state: 'running' }));
    expect(skipped(at(0, { record, runs, overlap: 'allow' }))).toEqual(['1 too-many']);
    const taken = at(0, { record, isNameTaken: () => true });
    expect(skipped(taken)).toEqual(['1 name-taken']);
    expect(planCron(at(0.1, { record: planCron(taken).record })).start).toBeUndefined();
  });

  it('does not silence the job after a clock was far ahead', () => {
    expect(planCron(at(0, { record: planCron(at(100.6, { record })).record })).start).toBe(NOON);
  });

  it('keeps 50 entries', () => {
    let plan = planCron(at(0, { record }));
    for (let hour = 1; hour < 110; hour++)
      plan = planCron(at(hour, { record: plan.record, isNameTaken: () => hour % 2 === 1 }));
    expect(plan.record.skipped).toHaveLength(50);
  });
});
