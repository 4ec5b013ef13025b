import { readFile } from 'node:fs/promises';

import { refusal } from '../../../base/index.js';

/** Kills the process of an exec with its group, which the Engine API cannot do. */
export async function killExec(pid: number, containerId: string): Promise<void> {
  await checkProcess(pid, containerId);
  for (const target of [-pid, pid]) {
    try {
      process.kill(target, 'SIGKILL');
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'ESRCH') throw error;
    }
  }
}

/**
 * Checks by its cgroup that a process belongs to the container. If the engine runs elsewhere, its pid means another
 * process here.
 */
export async function checkProcess(pid: number, containerId: string): Promise<void> {
  const groups = pid > 1 ? await readFile(`/proc/${pid}/cgroup`, 'utf8').catch(() => '') : '';
  if (!groups.includes(containerId)) throw refusal("the node's swarmd does not see the processes of its engine");
}
