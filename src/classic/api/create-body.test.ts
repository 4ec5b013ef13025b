import { expect, it } from 'vitest';

import { readCreateBody } from './create-body.js';

it('takes a body without an image, which the engine then refuses', () => {
  expect(readCreateBody({ Cmd: ['true'], HostConfig: null })).toEqual({ Cmd: ['true'], HostConfig: null, Image: '' });
});

it.each([
  [{ Image: 5 }, 'Image: must be a text'],
  [{ Image: 'a', Env: 'A=B' }, 'Env: must be a list of strings'],
  [{ Image: 'a', Labels: ['a=b'] }, 'Labels: must be an object of strings'],
  [{ Image: 'a', Labels: { a: 1 } }, 'Labels: must be an object of strings'],
  [{ Image: 'a', HostConfig: 7 }, 'HostConfig: must be an object'],
  [{ Image: 'a', HostConfig: { Links: [1] } }, 'HostConfig.Links: must be a list of strings'],
  [{ Image: 'a', HostConfig: { Memory: '1g' } }, 'HostConfig.Memory: must be a number'],
])('refuses %j', (body, message) => {
  expect(() => readCreateBody(body)).toThrow(message);
});
