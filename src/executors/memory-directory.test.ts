import { chmodSync, existsSync, mkdtempSync, rmSync, statSync, symlinkSync } from 'node:fs';

import { expect, it, onTestFinished, vi } from 'vitest';

import { needs } from '../base/needs.test-helper.js';
import { isInMemory, memoryDirectory } from './memory-directory.js';

it('chooses the first directory that is in memory, or none', () => {
  const inMemory = (path: string) => path.startsWith('/memory');
  expect(memoryDirectory(['/disk', '/memory1', '/memory2'], inMemory)).toBe('/memory1');
  expect(memoryDirectory(['/disk'], inMemory)).toBeUndefined();
});

it(
  'checks the file system that would hold a path, even if the path is missing',
  needs('/dev/shm', existsSync('/dev/shm')),
  () => {
    expect(isInMemory('/dev/shm/not/there')).toBe(true);
    expect(isInMemory('/proc/self')).toBe(false);
  },
);

it(
  'takes a directory in /dev/shm only if no other user can change it',
  needs('/dev/shm', existsSync('/dev/shm')),
  () => {
    const open = mkdtempSync('/dev/shm/swarmkit-test-');
    const [link, fresh] = [`${open}-link`, `${open}-fresh`];
    onTestFinished(() => [open, link, fresh].forEach((path) => rmSync(path, { recursive: true, force: true })));
    chmodSync(open, 0o777);
    expect(memoryDirectory([open, fresh])).toBe(fresh);
    expect(statSync(fresh).mode & 0o777).toBe(0o700);
    symlinkSync(fresh, link);
    expect(memoryDirectory([link])).toBeUndefined();
    using _asAnotherUser = vi.spyOn(process, 'getuid').mockReturnValue(statSync(fresh).uid + 1);
    expect(memoryDirectory([fresh])).toBeUndefined();
  },
);
