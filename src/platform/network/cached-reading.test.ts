import { expect, it } from 'vitest';

import { CachedReading } from './cached-reading.js';

function counted() {
  const reading = new CachedReading<number>();
  let count = 0;
  return (...versions: readonly (number | undefined)[]) => reading.get(versions, async () => ++count);
}

it('reads again only after a change', async () => {
  const get = counted();
  expect([await get(1, 1), await get(1, 1), await get(1, 2), await get(1, 2)]).toEqual([1, 1, 2, 2]);
});

it('reads each time while the kernel cannot be asked', async () => {
  const get = counted();
  expect([await get(1, undefined), await get(1, undefined)]).toEqual([1, 2]);
});
