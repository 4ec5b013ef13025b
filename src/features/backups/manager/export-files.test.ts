import { Readable } from 'node:stream';

import { expect, it } from 'vitest';

import { pathInVolume, untilMark } from './export-files.js';

it.each([1, 2, 5, 99])('finds the end of an output that comes in parts of %i bytes', async (bytes) => {
  const parts = 'MAR content00MARK'.match(new RegExp(`.{1,${bytes}}`, 'g')) ?? [];
  const output = Readable.from([...parts, 'never read'].map((part) => Buffer.from(part)));
  expect(Buffer.concat(await Array.fromAsync(untilMark(output, 'MARK', 2))).toString()).toBe('MAR content');
});

it("takes a path from the volume's root", () => {
  expect(['/', '.', 'a//b/', './-a'].map(pathInVolume)).toEqual(['', '', '/a/b', '/-a']);
  expect(() => pathInVolume('a/../..')).toThrow('without ..');
});
