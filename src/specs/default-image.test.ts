import { expect, it } from 'vitest';

import { imageSetting } from './default-image.js';

const SECOND = { current: 'a:2', unmarked: 'a:1' };
const THIRD = { ...SECOND, current: 'a:3' };

it.each([
  ['a default', imageSetting(undefined, SECOND), 'a:3'],
  ['the default of 0.12.0', { image: 'a:1' }, 'a:3'],
  ['a choice under 0.12.0', { image: 'b' }, 'b'],
  ['a choice under an older leader', { ...imageSetting(undefined, SECOND), image: 'b' }, 'b'],
  ['a choice that was the default', imageSetting(undefined, SECOND, 'a:2'), 'a:2'],
  ['a choice of the first default', imageSetting(undefined, SECOND, 'a:1'), 'a:1'],
  ['a cleared choice', imageSetting({ image: 'b' }, SECOND, ''), 'a:3'],
])('gives a later release the right image for %s', (_name, stored, image) => {
  expect(imageSetting(stored, THIRD).image).toBe(image);
});
