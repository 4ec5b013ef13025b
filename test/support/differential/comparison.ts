import { beforeAll, beforeEach, expect } from 'vitest';

import { startPair, type ComparedPair } from './differential.js';
import { compare } from './compare.js';
import type { Row } from './rows.js';
import { PLAIN } from './swarm.js';
import type { Lab } from '../lab/lab.js';

export interface Comparison {
  /** Sends all rows, as later ones depend on earlier ones. Then it reports all differences together. */
  readonly expectSame: (rows: readonly Row[], pair?: ComparedPair) => Promise<void>;
  readonly freshSwarm: () => Promise<void>;
  readonly leave: () => Promise<void>;
  readonly restart: () => Promise<void>;
  readonly startSecond: () => Promise<ComparedPair>;
}

/** Starts a Docker engine and ours for the tests of the enclosing `describe`, which must run one after the other. */
export function useComparison(lab: Lab): Comparison {
  let first: ComparedPair;
  let testSignal: AbortSignal;

  beforeAll(async () => {
    first = await startPair(lab);
  });
  beforeEach(({ signal }) => {
    testSignal = signal;
  });

  async function expectSame(rows: readonly Row[], pair = first): Promise<void> {
    const found: string[] = [];
    const signal = testSignal;
    for (const row of rows) {
      found.push(...(await compare(row, ...pair)));
      // After a timeout, further rows would change the swarm of the next test.
      signal.throwIfAborted();
    }
    expect(found.join('\n')).toBe('');
  }

  async function restart(): Promise<void> {
    await Promise.all(first.map(({ daemon }) => daemon.stop()));
    await Promise.all(first.map(({ daemon }) => daemon.start()));
  }

  async function leave(): Promise<void> {
    await Promise.all(first.map((engine) => engine.send({ method: 'POST', path: '/swarm/leave?force=1' })));
  }

  async function freshSwarm(): Promise<void> {
    await leave();
    await expectSame(PLAIN);
    const started = (Date.now() / 1000).toFixed(3);
    for (const { values } of first) values.set('started', started);
  }

  return { expectSame, freshSwarm, leave, restart, startSecond: () => startPair(lab, first) };
}
