import { spawn } from 'node:child_process';

import { LinkedController, canceled, sleep } from '../../base/index.js';
import type { Clock } from '../../base/index.js';
import { withUsualPriority } from '../../platform/priority.js';
import { signalGroup } from './system-process.js';

const SIGKILL = 9;

/** Runs the health check's script once. Returns whether it ended with exit code 0 before the time-out. */
export async function probe(
  script: string,
  environment: Readonly<Record<string, string>>,
  timeoutMs: number,
  clock: Clock,
  signal: AbortSignal,
): Promise<boolean> {
  signal.throwIfAborted();
  const child = withUsualPriority(() =>
    spawn('/bin/sh', [script], { cwd: '/', env: { ...environment }, detached: true, stdio: 'ignore' }),
  );
  const ended = new Promise<boolean>((resolve) => {
    child.once('exit', (code) => resolve(code === 0));
    child.once('error', () => resolve(false));
  });
  using limit = new LinkedController(signal);
  const timeout = sleep(clock, timeoutMs, limit.signal).then(
    () => false,
    () => false,
  );
  const success = await Promise.race([ended, timeout]);
  limit.abort(canceled('the timeout of a health check'));
  if (child.pid !== undefined) signalGroup(child.pid, SIGKILL);
  await ended;
  signal.throwIfAborted();
  return success;
}
