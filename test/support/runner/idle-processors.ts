import { cpus } from 'node:os';
import { setTimeout as delay } from 'node:timers/promises';

/** Period over which the processors are observed. After that time, a new test file has started its engines. */
const PERIOD_MS = 5_000;
const STEP_MS = 500;
/** Part of the processor time that must have been unused for a further file. */
const IDLE_MIN = 0.25;

/**
 * Decides when the next test file may start. Some files mostly wait, and others need all processors. So `always` files
 * run at the same time, and more of them only while processors are idle.
 */
export class IdleProcessors {
  #running = 0;
  #last: Promise<void> = Promise.resolve();

  constructor(readonly always: number) {}

  /** Resolves when the file may start, in the order of the calls. */
  enter(): Promise<void> {
    this.#last = this.#last.then(async () => {
      while (!this.#hasCapacity && !(await this.#areIdle()));
      this.#running++;
    });
    return this.#last;
  }

  leave(): void {
    this.#running--;
  }

  get #hasCapacity(): boolean {
    return this.#running < this.always;
  }

  async #areIdle(): Promise<boolean> {
    const before = usage();
    for (let waitedMs = 0; waitedMs < PERIOD_MS; waitedMs += STEP_MS) {
      await delay(STEP_MS);
      if (this.#hasCapacity) return true;
    }
    const now = usage();
    return now.idleMs - before.idleMs >= IDLE_MIN * (now.totalMs - before.totalMs);
  }
}

/** The processors' time since the machine started, and the unused part of it. */
function usage(): { readonly idleMs: number; readonly totalMs: number } {
  const times = cpus().map((cpu) => cpu.times);
  const sum = (values: readonly number[]): number => values.reduce((total, value) => total + value, 0);
  return { idleMs: sum(times.map(({ idle }) => idle)), totalMs: sum(times.flatMap((each) => Object.values(each))) };
}
