import { describe, expect, it } from 'vitest';

import { SeededRandom } from '../sim/index.js';
import { TransientSet } from './transient-set.js';

function setOf(elements: readonly number[]): TransientSet<number> {
  const set = new TransientSet<number>();
  for (const element of elements) set.add(element);
  return set;
}

describe('TransientSet', () => {
  it.each([1, 3, 40])('has the elements of a Set, in its order, while %i of them come and go', (kinds) => {
    const random = new SeededRandom(kinds);
    const set = new TransientSet<number>();
    const model = new Set<number>();
    for (let step = 0; step < 2_000; step++) {
      const element = Math.floor(random.float() * kinds);
      const change = random.float() < 0.5 ? 'add' : 'delete';
      set[change](element);
      model[change](element);
      expect([set.size, ...set]).toEqual([model.size, ...model]);
    }
  });

  it('skips elements that are deleted before their turn, also after it has replaced its Set', () => {
    const elements = Array.from({ length: 100 }, (_, at) => at);
    const set = setOf(elements);
    const visited: number[] = [];
    for (const element of set) {
      visited.push(element);
      set.delete(element);
      set.delete(element + 1);
    }
    expect(visited).toEqual(elements.filter((element) => element % 2 === 0));
    expect(set.size).toBe(0);
  });

  it('keeps its last element when another is deleted', () => {
    const set = setOf([1]);
    set.delete(2);
    expect([...set]).toEqual([1]);
  });
});
