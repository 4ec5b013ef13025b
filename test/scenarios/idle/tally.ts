import { expect, onTestFinished, vi } from 'vitest';

import { ProcessClock } from '../../../src/sim/process.js';

/** These files start timers for their callers. */
const TIMER_TOOLS = /^(base\/|sim\/(process|processors)$|agent\/deadline$)/;

/** Counts one kind of work by its source. */
export class Tally {
  readonly #counts = new Map<string, number>();

  constructor(private readonly what: string) {}

  get total(): number {
    return [...this.#counts.values()].reduce((sum, count) => sum + count, 0);
  }

  add(source: string, count = 1): void {
    this.#counts.set(source, (this.#counts.get(source) ?? 0) + count);
  }

  clear(): void {
    this.#counts.clear();
  }

  /** Fails the test with the list of sources, but lets it check the other tallies too. */
  expectAtMost(limit: number): void {
    const sources = [...this.#counts].sort(([, a], [, b]) => b - a).map(([source, count]) => `  ${count}\t${source}`);
    const advice =
      'React to an event, or use runPeriodically with a longer period. Raise the limit only with a reason.';
    const message = [`Too many ${this.what} on an idle node:`, ...sources, advice, ''].join('\n');
    expect.soft(this.total, message).toBeLessThanOrEqual(limit);
  }
}

interface TimerFilter {
  /** That of one process. Default: all processes. */
  readonly clock?: ProcessClock | undefined;
  readonly sources?: RegExp;
}

/**
 * Counts the timers of simulated processes that fire from now on, by the file that has started them. Timers of one
 * process with the same due time share a wake-up. The simulator's own timers do not count.
 */
export function countTimers({ clock, sources = /./ }: TimerFilter) {
  const timers = new Tally('timers');
  const wakeUps = new Tally('wake-ups');
  const lastWakeUpMs = new Map<ProcessClock, number>();
  const setTimer = Reflect.get(ProcessClock.prototype, 'setTimer');
  const spy = vi.spyOn(ProcessClock.prototype, 'setTimer');
  spy.mockImplementation(function (this: ProcessClock, delayMs, callback) {
    const source = clock === undefined || clock === this ? callerInProduct() : '';
    if (source.startsWith('sim/') || !sources.test(source)) return setTimer.call(this, delayMs, callback);
    const dueMs = Math.round(this.monotonicMs() + delayMs);
    return setTimer.call(this, delayMs, () => {
      timers.add(source);
      if (delayMs > 0 && lastWakeUpMs.get(this) !== dueMs) {
        wakeUps.add(source);
        lastWakeUpMs.set(this, dueMs);
      }
      callback();
    });
  });
  onTestFinished(() => spy.mockRestore());
  return { timers, wakeUps };
}

/** The nearest file of the product on the stack, such as `agent/heartbeats`. Empty if there is none. */
export function callerInProduct(): string {
  const files = stackFiles().flatMap((path) => /\/(?:src|dist)\/([\w/-]+)\.[jt]s$/.exec(path)?.[1] ?? []);
  return files.find((file) => !TIMER_TOOLS.test(file)) ?? files.at(-1) ?? '';
}

/** The text of a stack would take most of the test's time. */
function stackFiles(): readonly string[] {
  const format = Reflect.get(Error, 'prepareStackTrace');
  Error.prepareStackTrace = (_error, sites) => sites.map((site) => site.getFileName() ?? '');
  const files = new Error('caller').stack as unknown as readonly string[];
  Error.prepareStackTrace = format;
  return files.filter((path) => !path.includes('/node_modules/'));
}
