// The kernel answers from memory, so the reads are synchronous: an asynchronous one wakes two threads four times.
import { readFileSync } from 'node:fs';

import type { TaskSample } from '../../agent/exec/index.js';

const ROOT = '/sys/fs/cgroup';

const NS_PER_MS = 1e6;
const MICROSECONDS_PER_MS = 1e3;

/** The directories in which the kernel counts what a container uses. */
export type UsageCgroup =
  | { readonly version: 1; readonly cpu: string; readonly memory: string }
  | { readonly version: 2; readonly directory: string };

/** Undefined if this process cannot see the container's process. */
export function findUsageCgroup(containerId: string, pid: number): UsageCgroup | undefined {
  return usageCgroupIn(textOf(`/proc/${pid}/cgroup`), containerId);
}

/** @param cgroups the text of /proc/PID/cgroup. */
export function usageCgroupIn(cgroups: string, containerId: string, root = ROOT): UsageCgroup | undefined {
  const pathFor = (controller: string): string | undefined => containerCgroup(cgroups, controller, containerId);
  const memory = pathFor('memory');
  const cpu = pathFor('cpuacct');
  if (memory !== undefined && cpu !== undefined) {
    return { version: 1, cpu: `${root}/cpuacct${cpu}`, memory: `${root}/memory${memory}` };
  }
  const unified = pathFor('');
  return unified === undefined ? undefined : { version: 2, directory: root + unified };
}

/**
 * The path of a container's cgroup below its hierarchy, without the groups that the container has made inside. It takes
 * only a cgroup with the container's id in its name, because a pid may be of another namespace or machine.
 * @param controller one of version 1, or empty for version 2.
 */
export function containerCgroup(cgroups: string, controller: string, containerId: string): string | undefined {
  const lines = [...cgroups.matchAll(/^\d+:([^:]*):(.*)$/gm)];
  const path = lines.find(([, controllers = '']) => controllers.split(',').includes(controller))?.[2] ?? '';
  const names = path.split('/');
  const own = names.slice(0, names.findIndex((name) => name.includes(containerId)) + 1);
  return own.length === 0 || own.includes('..') ? undefined : own.join('/');
}

/** The figures of `docker stats`. Undefined if the cgroup is gone, or lacks one of them. */
export function measureCgroup(cgroup: UsageCgroup): TaskSample | undefined {
  const { cpuMs, usedBytes, cachedBytes } = countersOf(cgroup);
  if ([cpuMs, usedBytes, cachedBytes].some(Number.isNaN)) return undefined;
  return { cpuMs, memoryBytes: withoutCache(usedBytes, cachedBytes) };
}

/** Cached files do not count, because the kernel frees them when memory is short. Docker's CLI does the same. */
export function withoutCache(usedBytes: number, cachedBytes: number): number {
  return cachedBytes < usedBytes ? usedBytes - cachedBytes : usedBytes;
}

/** A missing counter is NaN. */
function countersOf(cgroup: UsageCgroup) {
  if (cgroup.version === 1) {
    return {
      cpuMs: numberIn(`${cgroup.cpu}/cpuacct.usage`) / NS_PER_MS,
      usedBytes: numberIn(`${cgroup.memory}/memory.usage_in_bytes`),
      cachedBytes: fieldIn(`${cgroup.memory}/memory.stat`, /^total_inactive_file (\d+)/m),
    };
  }
  return {
    cpuMs: fieldIn(`${cgroup.directory}/cpu.stat`, /^usage_usec (\d+)/m) / MICROSECONDS_PER_MS,
    usedBytes: numberIn(`${cgroup.directory}/memory.current`),
    cachedBytes: fieldIn(`${cgroup.directory}/memory.stat`, /^inactive_file (\d+)/m),
  };
}

function numberIn(path: string): number {
  return Number.parseInt(textOf(path), 10);
}

function fieldIn(path: string, field: RegExp): number {
  return Number(field.exec(textOf(path))?.[1]);
}

/** Empty if the file cannot be read. */
function textOf(path: string): string {
  try {
    return readFileSync(path, 'utf8');
  } catch {
    return '';
  }
}
