import { expect, it } from 'vitest';

import { derUnsigned } from './der.js';

it.each([
  ['7f01', '02027f01'],
  ['8001', '0203008001'],
  ['00007f', '02017f'],
  ['000080', '02020080'],
  ['0000', '020100'],
])('encodes the number %s as the shortest INTEGER that is not negative', (number, encoded) => {
  expect(Buffer.from(derUnsigned(Buffer.from(number, 'hex'))).toString('hex')).toBe(encoded);
});
