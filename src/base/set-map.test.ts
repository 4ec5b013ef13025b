import { describe, expect, it } from 'vitest';

import { SetMap } from './set-map.js';

describe('SetMap', () => {
  it('holds each value of a key once, in the order in which they came', () => {
    const map = new SetMap<string, number>();
    for (const value of [2, 1, 2]) map.add('a', value);
    expect([...map.get('a')]).toEqual([2, 1]);
    expect([...map.get('b')]).toEqual([]);
    expect([...map.keys()]).toEqual(['a']);
  });

  it('forgets a key with its last value, or with all of them', () => {
    const map = new SetMap<string, number>();
    for (const key of ['a', 'b']) for (const value of [1, 2]) map.add(key, value);
    map.delete('a', 1);
    map.delete('c', 1);
    expect(map.has('a')).toBe(true);
    map.delete('a', 2);
    map.deleteAll('b');
    expect([...map.keys()]).toEqual([]);
  });
});
