import { describe, expect, it } from 'vitest';

import { SeededRandom } from '../sim/index.js';
import { TransientSet } from './transient-set.js';

function setOf(members: readonly number[]): TransientSet<number> {
  const set = new TransientSet<number>();
  for (const member of members) set.add(member);
  return set;
}

describe('TransientSet', () => {
  it.each([1, 3, 40])('has the members of a Set, in its order, while %i of them come and go', (kinds) => {
    const random = new SeededRandom(kinds);
    const set = new TransientSet<number>();
    const model = new Set<number>();
    for (let step = 0; step < 2_000; step++) {
      const member = Math.floor(random.float() * kinds);
      const change = random.float() < 0.5 ? 'add' : 'delete';
      set[change](member);
      model[change](member);
      expect([set.size, ...set]).toEqual([model.size, ...model]);
    }
  });

  it('skips members that are deleted before their turn, also after it has replaced its Set', () => {
    const members = Array.from({ length: 100 }, (_, at) => at);
    const set = setOf(members);
    const visited: number[] = [];
    for (const member of set) {
      visited.push(member);
      set.delete(member);
      set.delete(member + 1);
    }
    expect(visited).toEqual(members.filter((member) => member % 2 === 0));
    expect(set.size).toBe(0);
  });

  it('keeps its last member when another is deleted', () => {
    const set = setOf([1]);
    set.delete(2);
    expect([...set]).toEqual([1]);
  });
});
