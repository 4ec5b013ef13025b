import { describe, expect, it } from 'vitest';
import { SimClock } from '../../sim/index.js';
import { Durations } from './durations.js';
import { StuckLeader } from './stuck-leader.js';
import { Ticker } from './ticker.js';
import { checkTiming, tickMs } from './timing.js';

describe('the timing of a group', () => {
  it('is fast, but slower while a member is known to run stock', () => {
    const timing = checkTiming({});
    expect(timing).toMatchObject({ tickMs: 100, electionTicks: 10, heartbeatTicks: 1, timing: 'auto' });
    expect(tickMs(timing, ['ours', 'unknown'])).toBe(100);
    expect(tickMs(timing, ['ours', 'stock'])).toBe(1_000);
    expect(tickMs(timing, [])).toBe(100);
  });

  it('can be fixed', () => {
    expect(tickMs(checkTiming({ timing: 'ours' }), ['stock'])).toBe(100);
    expect(tickMs(checkTiming({ timing: 'stock' }), [])).toBe(1_000);
  });

  it("keeps stock's election timeout however many ticks there are", () => {
    expect(tickMs(checkTiming({ electionTicks: 20, timing: 'stock' }), [])).toBe(500);
  });

  it.each([
    [{ tickMs: 0 }, 'tickMs'],
    [{ heartbeatTicks: 0 }, 'heartbeatTicks'],
    [{ electionTicks: 1 }, 'electionTicks'],
    [{ electionTicks: 2.5 }, 'electionTicks'],
  ])('refuses %j', (options, name) => {
    expect(() => checkTiming(options)).toThrow(name);
  });
});

describe('ticks', () => {
  it('are reported as late when some were missed, but not repeated', async () => {
    const clock = new SimClock();
    const late: number[] = [];
    const held = { ms: 0 };
    const slow = {
      nowMs: () => clock.nowMs() + held.ms,
      monotonicMs: () => clock.monotonicMs() + held.ms,
      setTimer: (delayMs: number, callback: () => void) => clock.setTimer(delayMs, callback),
    };
    const ticker = new Ticker({ clock: slow, tickMs: () => 100, tick: (lateMs) => void late.push(lateMs) });
    const controller = new AbortController();
    const running = ticker.run(controller.signal).catch(() => undefined);
    await clock.advance(300);
    expect(late).toEqual([0, 0, 0]);
    held.ms += 5_000;
    await clock.advance(100);
    expect(late).toEqual([0, 0, 0, 5_000]);
    await clock.advance(100);
    expect(late).toHaveLength(5);
    controller.abort(new Error('enough'));
    await running;
  });
});

describe('a stuck leader', () => {
  const well = { nowMs: 0, electionMs: 1_000, heldMs: 0, writingMs: 0, isOvertaken: false, applyingMs: 0 };

  it.each([
    ['its event loop was held', { heldMs: 1_000 }, 'event loop'],
    ['its disk hangs', { writingMs: 30_000 }, 'disk'],
    ['a quorum writes without it', { writingMs: 3_000, isOvertaken: true }, 'disk'],
    ['its state stands still', { applyingMs: 30_000 }, 'applied'],
  ])('hands over when %s', (_, hindrance, text) => {
    expect(new StuckLeader().decide({ ...well, ...hindrance })).toContain(text);
  });

  it('does not hand over below the limits', () => {
    expect(new StuckLeader().decide({ ...well, heldMs: 999, writingMs: 29_999, applyingMs: 29_999 })).toBeUndefined();
  });

  it('hands over at most once a minute', () => {
    const stuckLeader = new StuckLeader();
    const held = { ...well, heldMs: 5_000 };
    expect(stuckLeader.decide(held)).toBeDefined();
    expect(stuckLeader.decide({ ...held, nowMs: 59_999 })).toBeUndefined();
    expect(stuckLeader.decide({ ...held, nowMs: 60_000 })).toBeDefined();
  });
});

describe('remembered durations', () => {
  it('give the median and maximum of the newest 256', () => {
    const durations = new Durations();
    expect(durations.summary()).toEqual({ medianMs: 0, maxMs: 0 });
    durations.add(5_000);
    for (let ms = 1; ms <= 256; ms++) durations.add(ms);
    expect(durations.summary()).toEqual({ medianMs: 129, maxMs: 256 });
  });
});
