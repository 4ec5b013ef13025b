import { readFile } from 'node:fs/promises';

import { refusal } from '../../base/index.js';

/**
 * Kills the process of an exec with its group, which the Engine API cannot do. The number comes from the engine, and
 * means another process here if the engine runs elsewhere. So the process must be in the container's control group.
 */
export async function killExec(pid: number, containerId: string): Promise<void> {
  const groups = pid > 1 ? await readFile(`/proc/${pid}/cgroup`, 'utf8').catch(() => '') : '';
  if (!groups.includes(containerId)) throw refusal("the node's swarmd does not see the processes of its engine");
  for (const target of [-pid, pid]) {
    try {
      process.kill(target, 'SIGKILL');
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'ESRCH') throw error;
    }
  }
}
