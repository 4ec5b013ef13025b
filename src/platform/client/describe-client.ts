import { execFile } from 'node:child_process';
import { hostname } from 'node:os';
import { promisify } from 'node:util';

import type { ClientFacts } from '../../features/deployments/client/submit.js';
import { ownAccount } from '../system/own-account.js';

/** As many as the tags of built images have. */
const COMMIT_DIGITS = 12;

const GIT_TIMEOUT_MS = 5_000;

export async function describeClient(directory: string | undefined, signal: AbortSignal): Promise<ClientFacts> {
  return {
    account: `${process.env['SUDO_USER'] ?? ownAccount().username}@${hostname()}`,
    commit: directory === undefined ? '' : await commitOf(directory, signal),
  };
}

/** Empty without git, and outside of a repository. */
async function commitOf(cwd: string, signal: AbortSignal): Promise<string> {
  // Under sudo, a refreshed index would belong to root.
  const args = ['--no-optional-locks', 'status', '--porcelain=v2', '--branch', '--untracked-files=no', '--', '.'];
  const { stdout } = await promisify(execFile)('git', args, { cwd, signal, timeout: GIT_TIMEOUT_MS }).catch(() => ({
    stdout: '',
  }));
  const commit = /^# branch\.oid ([0-9a-f]+)$/m.exec(stdout)?.[1]?.slice(0, COMMIT_DIGITS);
  return commit === undefined ? '' : `${commit}${/^[^#\n]/m.test(stdout) ? '-dirty' : ''}`;
}
