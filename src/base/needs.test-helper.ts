import { spawnSync } from 'node:child_process';
import { chownSync, mkdtempSync, rmdirSync } from 'node:fs';
import { tmpdir } from 'node:os';

import type { TestOptions } from 'vitest';

import { isPrivileged, PRIVILEGES } from '../../test/support/runner/privileges.js';

declare module 'vitest' {
  interface TaskMeta {
    /** Why the test was skipped. The summary of a run has one line for each reason. */
    reason?: string;
  }
}

/** The options of a test or a group that not every machine can run. */
export function needs(what: string, isAvailable: boolean): Pick<TestOptions, 'skip' | 'meta'> {
  return isAvailable ? {} : { skip: true, meta: { reason: `needs ${what}` } };
}

export function needsProgram(program: string): ReturnType<typeof needs> {
  return needs(`the program ${program}`, spawnSync('sh', ['-c', 'command -v "$0"', program]).status === 0);
}

export const NEEDS_LINUX = needs('Linux', process.platform === 'linux');
export const NEEDS_OPENSSL = needsProgram('openssl');
export const NEEDS_PRIVILEGES = needs(PRIVILEGES, isPrivileged());
export const NEEDS_OTHER_USERS = needs('the right to act as other users, which root has', canGiveFilesAway());

function canGiveFilesAway(): boolean {
  const directory = mkdtempSync(`${tmpdir()}/owner-`);
  try {
    chownSync(directory, 4321, 4321);
    return true;
  } catch {
    return false;
  } finally {
    rmdirSync(directory);
  }
}
