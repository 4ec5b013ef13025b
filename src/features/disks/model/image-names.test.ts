import { expect, it } from 'vitest';

import { create, TaskSpecSchema } from '../../../api/index.js';
import { ImageNames } from './image-names.js';

const ID = `sha256:${'a'.repeat(64)}`;
const DIGEST = `sha256:${'b'.repeat(64)}`;

it.each([
  ['docker.io/library/web', 'web:latest', true],
  [`web:1@${DIGEST}`, `web@${DIGEST}`, true],
  [ID, 'web:1', true],
  ['aaaaaaaaaaaa', 'web:1', true],
  ['web', `web@${DIGEST}`, false],
  ['web:1', 'example.org/web:1', false],
])('tells whether %s names %s', (image, name, expected) => {
  const spec = create(TaskSpecSchema, { runtime: { case: 'container', value: { image } } });
  expect(new ImageNames([spec]).has({ id: ID, names: [name] })).toBe(expected);
});
