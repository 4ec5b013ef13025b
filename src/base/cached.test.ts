import { expect, it, vi } from 'vitest';

import { cached, cachedIfFrozen } from './cached.js';

it('computes once for each object, even if the result is undefined', () => {
  const [compute, key] = [vi.fn<(key: object) => undefined>(), {}];
  [key, key, {}].map(cached(compute));
  expect(compute).toHaveBeenCalledTimes(2);
});

it('follows the changes of an object until it is frozen', () => {
  const [copyOf, list] = [cachedIfFrozen((numbers: readonly number[]) => [...numbers]), [1]];
  expect(copyOf(list)).toEqual([1]);
  list.push(2);
  expect(copyOf(Object.freeze(list))).toEqual([1, 2]);
  expect(copyOf(list)).toBe(copyOf(list));
});
