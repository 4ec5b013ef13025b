import { expect, it } from 'vitest';

import { isEarlierRelease } from './oldest-release.js';

it.each([
  ['0.9.0', '0.15.0', true],
  ['0.15.0', '0.15.1+d496b76', true],
  ['0.15.0+d496b76', '0.15.0', false],
  ['1.0.0', '0.15.7', false],
  ['dev', '0.15.0', false],
  [undefined, '0.15.0', false],
])('compares %s with %s by their numbers', (version, than, isEarlier) => {
  expect(isEarlierRelease(version, than)).toBe(isEarlier);
});
