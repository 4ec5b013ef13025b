import { expect, it } from 'vitest';

import { LeaderFinder } from './leader-finder.js';
import type { Life, SimMachine } from './machine.js';

/** A manager that leads in a term. */
function leader(
  finder: LeaderFinder,
  term: bigint,
): { readonly machine: SimMachine; isLeading: boolean; term: bigint } {
  const group = { status: () => ({ isLeading: manager.isLeading, term: manager.term }), subscribe: () => undefined };
  const life = { node: { group: () => group, subscribe: (listener: () => void) => listener() } } as unknown as Life;
  const manager = { machine: { life } as SimMachine, isLeading: true, term };
  finder.add(manager.machine, life);
  return manager;
}

it('LeaderFinder does not return to an old leader that has not seen a newer term', () => {
  const finder = new LeaderFinder(() => undefined);
  const old = leader(finder, 5n);
  expect(finder.current).toBe(old.machine);
  const next = leader(finder, 6n);
  expect(finder.current).toBe(next.machine);
  next.isLeading = false;
  finder.check();
  expect([finder.current, finder.last]).toEqual([undefined, next.machine]);
  old.term = 7n;
  finder.check();
  expect(finder.current).toBe(old.machine);
});
