import { mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

import { afterAll, describe, expect, it } from 'vitest';

import { Code, errorText, SwarmError } from '../../base/index.js';
import { NodeDisk } from '../../platform/index.js';
import { withDirectoryRemedy } from './state-directory.js';

const root = mkdtempSync(join(tmpdir(), 'state-'));
afterAll(() => rmSync(root, { recursive: true }));
writeFileSync(`${root}/file`, '');
symlinkSync(`${root}/loop`, `${root}/loop`);

async function refusal(stateDir: string): Promise<string> {
  const given: unknown = await new NodeDisk().makeDirectory(stateDir, 0o700).catch((error: unknown) => error);
  return errorText(withDirectoryRemedy(given, stateDir, false));
}

describe('a state directory that cannot be created', () => {
  it.each([
    ['/proc/missing', 'no such file or directory'],
    ['/proc/missing/deeper', 'no such file or directory'],
    [`${root}/file`, 'file already exists'],
    [`${root}/file/state`, 'not a directory'],
    [`${root}/loop/state`, 'too many symbolic links encountered'],
    [`${root}/${'n'.repeat(300)}`, 'name too long'],
  ])('is refused with the reason and the remedy: %s', async (path, why) => {
    expect(await refusal(path)).toBe(
      `${path} cannot be the state directory: ${why}: choose another directory with --state-dir`,
    );
  });
});

it('says who may write to a state directory', () => {
  const details = { path: '/var/lib/swarmd/lock', reason: 'EACCES' };
  const denied = new SwarmError(Code.PERMISSION_DENIED, 'could not open it: permission denied', { details });
  expect(errorText(withDirectoryRemedy(denied, '/var/lib/swarmd', false))).toBe(
    'no permission to write to /var/lib/swarmd: run swarmd as root, or choose another directory with --state-dir',
  );
  expect(errorText(withDirectoryRemedy(denied, '/var/lib/swarmd', true))).not.toContain('as root');
});

it('leaves errors about other paths as they are', () => {
  const details = { path: '/etc/key', reason: 'ENOENT' };
  const missing = new SwarmError(Code.NOT_FOUND, 'could not read /etc/key', { details });
  expect(withDirectoryRemedy(missing, '/var/lib/swarmd')).toBe(missing);
});
