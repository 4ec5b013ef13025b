import { createHash } from 'node:crypto';
import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';

import { expect, it, onTestFinished, vi } from 'vitest';

import { checkedDownload } from './node.ts';

const INTEGRITY = `sha512-${createHash('sha512').update('genuine').digest('base64')}`;

function place(): string {
  const directory = mkdtempSync(`${tmpdir()}/download-`);
  onTestFinished(() => rmSync(directory, { recursive: true }));
  return `${directory}/node.tgz`;
}

it('fetches Node.js once, and again if its copy is damaged', () => {
  const path = place();
  const fetch = vi.fn<() => void>(() => writeFileSync(path, 'genuine'));
  const download = (): string => String(checkedDownload(path, INTEGRITY, fetch));
  expect([download(), download(), fetch.mock.calls.length]).toEqual(['genuine', 'genuine', 1]);
  writeFileSync(path, 'genu');
  expect([download(), fetch.mock.calls.length]).toEqual(['genuine', 2]);
});

it('refuses a Node.js that differs from the lock file, and does not keep it', () => {
  const path = place();
  expect(() => checkedDownload(path, INTEGRITY, () => writeFileSync(path, 'other'))).toThrow(
    'node.tgz from the registry differs from package-lock.json',
  );
  expect(existsSync(path)).toBe(false);
});
