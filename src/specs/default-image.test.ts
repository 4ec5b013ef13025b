import { expect, it } from 'vitest';

import { imageSetting } from './default-image.js';

it.each([
  ['a default', imageSetting(undefined, 'a:2'), 'a:3'],
  ['a choice', imageSetting(undefined, 'a:2', 'b'), 'b'],
  ['a choice that was the default', imageSetting(undefined, 'a:2', 'a:2'), 'a:2'],
  ['a cleared choice', imageSetting({ image: 'b', defaultImage: '' }, 'a:2', ''), 'a:3'],
])('gives a later release the right image for %s', (_name, stored, image) => {
  expect(imageSetting(stored, 'a:3').image).toBe(image);
});
