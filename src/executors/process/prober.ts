import { spawn } from 'node:child_process';

import type { FailedProbe } from '../../api/index.js';
import { LinkedController, canceled, sleep } from '../../base/index.js';
import type { Clock } from '../../base/index.js';
import { withUsualPriority } from '../../platform/system/priority.js';
import { signalGroup } from './system-process.js';

const SIGKILL = 9;

/** Characters kept of the end of a probe's output. Source: Docker Engine. */
const OUTPUT_LENGTH_MAX = 4_096;

export type ProbeResult = Omit<FailedProbe, 'test'>;

/** Runs the health check's script once. It has succeeded if the exit code is 0. */
export async function probe(
  script: string,
  environment: Readonly<Record<string, string>>,
  timeoutMs: number,
  clock: Clock,
  signal: AbortSignal,
): Promise<ProbeResult> {
  signal.throwIfAborted();
  const child = withUsualPriority(() =>
    spawn('/bin/sh', [script], {
      cwd: '/',
      env: { ...environment },
      detached: true,
      stdio: ['ignore', 'pipe', 'pipe'],
    }),
  );
  const ended = new Promise<number | undefined>((resolve) => {
    child.once('exit', (code) => resolve(code ?? undefined));
    child.once('error', () => resolve(undefined));
  });
  const drained = new Promise((resolve) => child.once('close', resolve));
  let output = '';
  // A process that could not be started may have no pipes.
  const pipes = [child.stdout, child.stderr].filter(Boolean);
  for (const pipe of pipes) {
    pipe.setEncoding('utf8').on('data', (text: string) => (output = (output + text).slice(-OUTPUT_LENGTH_MAX)));
  }
  using limit = new LinkedController(signal);
  const timeout = sleep(clock, timeoutMs, limit.signal)
    .catch(() => undefined)
    .then(() => 'late' as const);
  const outcome = await Promise.race([ended, timeout]);
  if (child.pid !== undefined) signalGroup(child.pid, SIGKILL);
  await ended;
  // A process that has left the group may keep the pipes open.
  if (outcome !== 0) await Promise.race([drained, timeout]);
  limit.abort(canceled('the timeout of a health check'));
  for (const pipe of pipes) pipe.destroy();
  signal.throwIfAborted();
  if (outcome !== 'late') return { exitCode: outcome, output };
  return { exitCode: undefined, output: `${output} (no result within ${timeoutMs} ms)` };
}
