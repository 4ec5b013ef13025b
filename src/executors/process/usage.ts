import { readdir, readFile } from 'node:fs/promises';

import type { TaskSample, UsageSample } from '../../agent/exec/index.js';
import { measureMachine, TICK_MS } from '../../platform/system/machine-usage.js';
import { fieldsAfterName, HAS_PROC } from '../../platform/system/proc.js';
import { readJson } from '../../base/index.js';
import { readIfExists } from './files.js';
import { taskPaths, type Directories } from './paths.js';
import { ps, psTimeMs } from '../../platform/system/ps.js';
import type { ProcessIdentity } from './system-process.js';

/** The key of the page size in a process's auxiliary vector. Source: getauxval(3). */
const AT_PAGESZ = 6n;

type ProcessSample = TaskSample & { readonly session: number };

/** Measures the machine and the processes of tasks. Each task is a session of its own. */
export async function measureProcesses(directories: Directories): Promise<UsageSample> {
  const sessions = totalsBySession(HAS_PROC ? await samplesInProc() : samplesByPs());
  const tasks = new Map<string, TaskSample>();
  for (const [taskId, session] of await taskSessions(directories)) {
    const sample = sessions.get(session);
    if (sample !== undefined) tasks.set(taskId, sample);
  }
  return { machine: await measureMachine(directories.tasks), tasks };
}

/** By the id of the task. */
export async function taskSessions(directories: Directories): Promise<ReadonlyMap<string, number>> {
  const sessions = new Map<string, number>();
  for (const taskId of await readdir(directories.tasks)) {
    const text = await readIfExists(taskPaths(directories, taskId).supervisor);
    const supervisor = text === undefined ? undefined : (readJson(text) as ProcessIdentity | undefined);
    if (supervisor !== undefined) sessions.set(taskId, supervisor.pid);
  }
  return sessions;
}

/** The size of a memory page, in which /proc counts memory. Kernels for arm64 may have 16 or 64 KiB. */
export async function pageBytes(): Promise<number> {
  const vector = new BigUint64Array(new Uint8Array(await readFile('/proc/self/auxv')).buffer);
  return Number(vector[vector.findIndex((key, at) => at % 2 === 0 && key === AT_PAGESZ) + 1]);
}

function totalsBySession(samples: readonly ProcessSample[]): ReadonlyMap<number, TaskSample> {
  const sessions = new Map<number, TaskSample>();
  for (const { session, cpuMs, memoryBytes } of samples) {
    const sum = sessions.get(session) ?? { cpuMs: 0, memoryBytes: 0 };
    sessions.set(session, { cpuMs: sum.cpuMs + cpuMs, memoryBytes: sum.memoryBytes + memoryBytes });
  }
  return sessions;
}

async function samplesInProc(): Promise<readonly ProcessSample[]> {
  const page = await pageBytes();
  const pids = (await readdir('/proc')).filter((name) => /^\d+$/.test(name));
  const stats = await Promise.all(pids.map((pid) => readFile(`/proc/${pid}/stat`, 'latin1').catch(() => '')));
  return stats.flatMap((stat) => processSample(stat, page) ?? []);
}

/** The ps of macOS shows no sessions, so this counts only the task's process group. */
function samplesByPs(): readonly ProcessSample[] {
  return ps(['-A'], ['pgid', 'rss', 'time']).map(([group, kibibytes, time = '']) => ({
    session: Number(group),
    cpuMs: psTimeMs(time),
    memoryBytes: Number(kibibytes) * 1024,
  }));
}

/** Parses /proc/PID/stat. CPU time includes that of ended children. Undefined for an empty text. */
export function processSample(stat: string, page: number): ProcessSample | undefined {
  if (stat === '') return undefined;
  const fields = fieldsAfterName(stat).map(Number);
  const [session = 0, rss = 0] = [fields[3], fields[21]];
  const ticks = fields.slice(11, 15).reduce((sum, each) => sum + each, 0);
  return { session, cpuMs: ticks * TICK_MS, memoryBytes: rss * page };
}
