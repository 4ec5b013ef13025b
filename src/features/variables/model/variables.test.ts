import { expect, it } from 'vitest';

import { checkFileSize, valueIn } from './variables.js';

it.each([
  ['key', 'key'],
  ['key\n', 'key'],
  ['key\r\n', 'key'],
  ['-----BEGIN\nc2VzYW1l\n-----END\n', '-----BEGIN\nc2VzYW1l\n-----END\n'],
  ['a\r\nb\r\n', 'a\r\nb\r\n'],
  ['key\n\n', 'key\n\n'],
])('stores the input %j as %j', (input, value) => {
  expect(valueIn(Buffer.from(input))).toBe(value);
});

it('refuses a file that cannot fit before Compose reads it, but not for its comments', () => {
  expect(() => checkFileSize('.env', Buffer.from('A=1\n'.repeat(500_000)))).toThrow(/^\.env: .* 256 KiB/);
  expect(() => checkFileSize('.env', Buffer.from('# A=1\n'.repeat(200_000)))).not.toThrow();
});
