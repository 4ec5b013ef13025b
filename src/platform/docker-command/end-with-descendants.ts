import type { ChildProcess } from 'node:child_process';

import { SECOND_MS } from '../../base/index.js';
import { withDescendants } from '../system/descendants.js';

/** The time in which an interrupted command may clean up. CI systems kill a cancelled job after about ten seconds. */
const GRACE_MS = 3 * SECOND_MS;

/**
 * Asks a command to end, and kills it with all that it has started if it is still there after a while, or when this
 * process exits. The command has no process group to kill, because it must keep the terminal for the prompts of ssh.
 */
export function endWithDescendants(child: ChildProcess): void {
  if (child.pid === undefined) return;
  // They are listed first, because a process that outlives its parent gets another one.
  const family = withDescendants([child.pid]);
  const killAll = (): void => {
    for (const pid of withDescendants(family)) kill(pid);
  };
  const timer = setTimeout(killAll, GRACE_MS);
  process.on('exit', killAll);
  child.on('close', () => {
    clearTimeout(timer);
    process.off('exit', killAll);
  });
  child.kill('SIGTERM');
}

function kill(pid: number): void {
  try {
    process.kill(pid, 'SIGKILL');
  } catch {
    // It has ended meanwhile.
  }
}
