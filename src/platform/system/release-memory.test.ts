import { expect, it, onTestFinished } from 'vitest';

import { MINUTE_MS, SECOND_MS } from '../../base/index.js';
import { SimClock } from '../../sim/clock.js';
import { releaseMemoryAfterWork, type ProcessResources } from './release-memory.js';

const MIB = 2 ** 20;

/** A process that shrinks to 30 MiB at each release. */
class FakeProcess implements ProcessResources {
  readonly clock = new SimClock();
  readonly releasedAtMs: number[] = [];
  heapMib = 20;
  #residentMib = 50;
  #usedMs = 0;

  constructor() {
    const stop = new AbortController();
    releaseMemoryAfterWork({ clock: this.clock, resources: this }, stop.signal).catch(() => undefined);
    onTestFinished(() => stop.abort());
  }

  async run(durationMs: number, { processorShare = 0.002, growthMib = 0 } = {}): Promise<void> {
    for (let passedMs = 0; passedMs < durationMs; passedMs += SECOND_MS) {
      this.#usedMs += processorShare * SECOND_MS;
      this.#residentMib += (growthMib * SECOND_MS) / durationMs;
      await this.clock.advance(SECOND_MS);
    }
  }

  processorMs(): number {
    return this.#usedMs;
  }

  residentBytes(): number {
    return this.#residentMib * MIB;
  }

  heapBytes(): number {
    return this.heapMib * MIB;
  }

  release(): void {
    this.releasedAtMs.push(this.clock.monotonicMs());
    this.#residentMib = 30;
    this.#usedMs += 200;
  }
}

it('releases once after the start, and not again while garbage piles up in an idle process', async () => {
  const process = new FakeProcess();
  await process.run(10 * MINUTE_MS, { growthMib: 20 });
  expect(process.releasedAtMs).toEqual([10 * SECOND_MS]);
});

it('waits until the work has ended', async () => {
  const process = new FakeProcess();
  await process.run(MINUTE_MS, { processorShare: 0.05, growthMib: 20 });
  expect(process.releasedAtMs).toEqual([]);
  await process.run(MINUTE_MS);
  expect(process.releasedAtMs).toEqual([70 * SECOND_MS]);
});

it('releases after later work only if the process has grown', async () => {
  const process = new FakeProcess();
  await process.run(MINUTE_MS);
  for (const growthMib of [1, 10]) {
    await process.run(MINUTE_MS, { processorShare: 0.05, growthMib });
    await process.run(MINUTE_MS);
  }
  expect(process.releasedAtMs).toEqual([10 * SECOND_MS, 250 * SECOND_MS]);
});

it('leaves a large heap alone', async () => {
  const process = new FakeProcess();
  process.heapMib = 200;
  await process.run(MINUTE_MS);
  expect(process.releasedAtMs).toEqual([]);
});
