import { readdirSync, readFileSync } from 'node:fs';

import { fieldsAfterName, HAS_PROC } from './proc.js';
import { ps } from './ps.js';

interface Process {
  readonly pid: number;
  readonly parent: number;
}

/** These processes, and all that they have started. */
export function withDescendants(pids: readonly number[]): readonly number[] {
  const children = Map.groupBy(allProcesses(), ({ parent }) => parent);
  const family = new Set(pids);
  // The set grows while the loop runs.
  for (const member of family) for (const { pid } of children.get(member) ?? []) family.add(pid);
  return [...family];
}

/** A container may lack `ps`, and macOS has no /proc. */
function allProcesses(): readonly Process[] {
  if (!HAS_PROC)
    return ps(['-A'], ['pid', 'ppid']).map(([pid, parent]) => ({ pid: Number(pid), parent: Number(parent) }));
  const pids = readdirSync('/proc').filter((name) => /^\d+$/.test(name));
  return pids.flatMap((pid) => {
    try {
      const [, parent] = fieldsAfterName(readFileSync(`/proc/${pid}/stat`, 'latin1'));
      return [{ pid: Number(pid), parent: Number(parent) }];
    } catch {
      // It has ended meanwhile.
      return [];
    }
  });
}
