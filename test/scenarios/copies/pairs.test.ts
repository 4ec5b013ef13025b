import { describe, expect, it } from 'vitest';

import { SeededRandom } from '../../../src/sim/random.js';
import { deal, handOf, HANDS } from './deal.js';
import { COMPLETE_SEEDS, pairKey, pairReport, pairsOf, seedsWith } from './pairs.js';
import { SHAPES, type Shape } from './shapes.js';
import type { Action } from './situations.js';

describe('the pairs of actions', () => {
  it('are all dealt in each deal, unless they have a reason', () => {
    // A deal depends only on whether the shape has backups.
    const hands = SHAPES.slice(0, 2).flatMap((shape, at) => deal(shape, new SeededRandom(at)));
    const dealt = hands.flatMap(({ shape, actions }) =>
      actions.slice(1).map((second, at) => pairKey(shape, actions[at] as Action, second)),
    );
    expect(pairReport(new Set(dealt)).missing.filter((pair) => pair.startsWith('fixed name'))).toEqual([]);
  });

  it('are dealt at least twice to a complete run, wherever it begins', () => {
    expect(COMPLETE_SEEDS).toBeGreaterThanOrEqual(3 * HANDS * SHAPES.length);
  });

  it('that a run has missed are found in later hands', () => {
    const hands = seedsWith([pairKey(SHAPES[2] as Shape, 'move', 'prune')], 100).map(handOf);
    expect(hands).toHaveLength(5);
    for (const { shape, actions } of hands)
      expect([shape, actions.join()]).toEqual([SHAPES[2], expect.stringMatching(/(^|,)move,prune(,|$)/)]);
  });

  it('of a seed follow from its number', () => {
    const shape = SHAPES[3] as Shape;
    expect(handOf(3 + 7 * SHAPES.length)).toEqual(deal(shape, new SeededRandom(3))[7]);
  });

  it.each([
    ['go back', 'move', 'no stack'],
    ['move', 'take over', 'no Compose'],
    ['back up', 'prune', 'no backups'],
    ['join again', 'restore', 'nothing lost'],
    ['lose a node', 'restore', undefined],
  ] as const)('%s, then %s, has the reason %s without backups', (first, second, reason) => {
    const shape: Shape = { kind: 'slots', hasBackups: false };
    expect(pairsOf(shape).get(pairKey(shape, first, second))).toBe(reason);
  });
});
