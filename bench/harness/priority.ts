import { mkdirSync, readdirSync, rmdirSync, writeFileSync } from 'node:fs';

import { textOf, unlessGone } from './processes.js';

const CPU_GROUPS = '/sys/fs/cgroup/cpu';

/** Throws unless Linux schedules every thread of these processes as it does this one. */
export function checkPriority(pids: readonly number[]): void {
  const wanted = priorityOf(process.pid, `${process.pid}`);
  for (const pid of pids) {
    for (const thread of unlessGone(() => readdirSync(`/proc/${pid}/task`)) ?? []) {
      const found = priorityOf(pid, thread);
      if (found === undefined || found === wanted) continue;
      throw new Error(
        `unequal priority: ${textOf(`/proc/${pid}/comm`)} (${pid}) has ${found}, the benchmark has ${wanted}: see "Priority" in bench/README.md`,
      );
    }
  }
}

/**
 * Outside control groups, Linux gives each session the same share of the processors. Our network process has its own
 * session, and would get as much as both managers together. So this process and its later children get a control group.
 * With version 2 of control groups, systemd has given them one already.
 */
export function shareOneGroup(): Disposable | undefined {
  if (version1GroupOf(process.pid) !== '/') return undefined;
  const group = `${CPU_GROUPS}/swarm-bench-${process.pid}`;
  mkdirSync(group);
  writeFileSync(`${group}/cgroup.procs`, `${process.pid}`);
  const remove = (): void => {
    process.off('exit', remove);
    for (const pid of textOf(`${group}/cgroup.procs`).split('\n')) {
      unlessGone(() => writeFileSync(`${CPU_GROUPS}/cgroup.procs`, pid));
    }
    rmdirSync(group);
  };
  process.on('exit', remove);
  return { [Symbol.dispose]: remove };
}

/** Undefined if the thread is ending or has ended. Source: proc_pid_stat(5). */
function priorityOf(pid: number, thread: string): string | undefined {
  const group = groupOf(pid);
  const stat = textOf(`/proc/${pid}/task/${thread}/stat`);
  const field = (number: number): string | undefined => stat.slice(stat.lastIndexOf(')') + 2).split(' ')[number - 3];
  const isExiting = (Number(field(9)) & 4) !== 0;
  return stat === '' || isExiting ? undefined : `nice ${field(19)} and policy ${field(41)} in ${group}`;
}

/** The processes among which a nice value counts. */
function groupOf(pid: number): string {
  const group = version1GroupOf(pid) ?? version2GroupOf(pid) ?? '/';
  const isBySession = group === '/' && textOf('/proc/sys/kernel/sched_autogroup_enabled') === '1';
  return isBySession ? textOf(`/proc/${pid}/autogroup`) : `control group ${group}`;
}

function version1GroupOf(pid: number): string | undefined {
  return /^\d+:[^:]*\bcpu\b[^:]*:(.*)/m.exec(textOf(`/proc/${pid}/cgroup`))?.[1];
}

function version2GroupOf(pid: number): string | undefined {
  if (!/\bcpu\b/.test(textOf('/sys/fs/cgroup/cgroup.subtree_control'))) return undefined;
  return /^0::(.*)/m.exec(textOf(`/proc/${pid}/cgroup`))?.[1];
}
