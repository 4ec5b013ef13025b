import { expect, it } from 'vitest';

import { Code, SwarmError } from '../base/index.js';
import { pullFailure, withPullFailure } from './pull-failure.js';

const AUTH = btoa(JSON.stringify({ username: 'ann', Password: 'open-sesame', identitytoken: 'long-token' }));

it.each([
  ['toomanyrequests:\n slow down\n', 'toomanyrequests: slow down'],
  [`bad open-sesame, long-token, Basic ${btoa('ann:open-sesame')}`, 'bad (hidden), (hidden), Basic (hidden)'],
  ['Get "https://cdn.test/blob?Signature=abc": EOF', 'Get "https://cdn.test/blob?(hidden)": EOF'],
  ['proxy http://bob:word@proxy.test refused', 'proxy http://(hidden)@proxy.test refused'],
])('shows %j as %j', (text, shown) => {
  expect(pullFailure(new Error(text), AUTH)).toBe(shown);
});

it.each(['', '?', btoa('null')])('cuts a long answer, with the credentials %j', (auth) => {
  expect(pullFailure(new Error('page '.repeat(1_000)), auth)).toHaveLength(1_000);
});

it('blames the pull only for a missing image', () => {
  const [image, network] = ['No such image: a', 'network b not found'].map(
    (text) => new SwarmError(Code.NOT_FOUND, text),
  );
  expect(withPullFailure(image, 'denied')).toMatchObject({ message: 'No such image: a: the pull failed: denied' });
  expect(withPullFailure(image, undefined)).toBe(image);
  expect(withPullFailure(network, 'denied')).toBe(network);
});
