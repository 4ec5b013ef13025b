import { Readable } from 'node:stream';

import { expect, it } from 'vitest';

import { mayInstall } from './consent.mjs';

it.each([
  { typed: 'y\n', isTTY: true, env: {}, expected: true, questions: 1 },
  { typed: '\n', isTTY: true, env: {}, expected: false, questions: 1 },
  { typed: '', isTTY: true, env: {}, expected: false, questions: 1 },
  { typed: '', isTTY: true, env: { CI: 'true' }, expected: true, questions: 0 },
  { typed: '', isTTY: false, env: {}, expected: true, questions: 0 },
  { typed: 'y\n', isTTY: true, env: { SKIP_SYSTEM_PACKAGES: '1' }, expected: false, questions: 0 },
])('asks at most once before installing: %j', async ({ typed, isTTY, env, expected, questions }) => {
  const asked: string[] = [];
  const stdin = Object.assign(Readable.from([typed]), { isTTY });
  const terminal = { env, stdin, stdout: { isTTY, write: (text: string) => asked.push(text) } };
  expect([await mayInstall('a', terminal), await mayInstall('b', terminal)]).toEqual([expected, expected]);
  expect(asked).toHaveLength(questions);
});
