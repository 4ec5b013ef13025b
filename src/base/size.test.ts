import { expect, test } from 'vitest';

import { readSize } from './size.js';

test.each([
  ['0', 0],
  ['100b', 100],
  ['2k', 2048],
  ['64KiB', 65_536],
  ['512MB', 2 ** 29],
  ['1.5 g', 1.5 * 2 ** 30],
  ['1t', 2 ** 40],
  ['1.9', 1],
  ['50%', undefined],
  ['-1m', undefined],
  ['m', undefined],
  ['', undefined],
])('the size %j has %j bytes', (text, bytes) => {
  expect(readSize(text)).toBe(bytes);
});
