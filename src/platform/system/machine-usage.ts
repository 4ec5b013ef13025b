import { readFile, statfs } from 'node:fs/promises';
import { availableParallelism, cpus, freemem, totalmem, uptime } from 'node:os';

import type { DiskSpace, MachineSample } from '../../agent/exec/index.js';
import { HAS_PROC, kernelBootId } from './proc.js';

/** Length of a clock tick in /proc/stat. Source: Linux, where it is fixed for programs. */
export const TICK_MS = 10;

/** Measures this machine. `dataDir` is a directory on the file system that holds the tasks' data. */
export async function measureMachine(dataDir: string): Promise<MachineSample> {
  const [cpuMs, disk] = await Promise.all([machineBusyMs(), statfs(dataDir)]);
  return {
    cpuMs,
    boot: { bootId: kernelBootId(), uptimeSeconds: uptime() },
    memoryBytes: totalmem() - freemem(),
    processors: availableParallelism(),
    memoryBytesTotal: totalmem(),
    diskBytes: (disk.blocks - disk.bfree) * disk.bsize,
    // Leaves out the blocks reserved for root, as `df` does, because the disk is full for other users without them.
    diskBytesTotal: (disk.blocks - disk.bfree + disk.bavail) * disk.bsize,
  };
}

/** Leaves out the blocks reserved for root, as above. */
export async function measureDisk(directory: string): Promise<DiskSpace> {
  const { blocks, bfree, bavail, bsize, files, ffree } = await statfs(directory);
  return {
    freeBytes: bavail * bsize,
    totalBytes: (blocks - bfree + bavail) * bsize,
    freeInodes: ffree,
    totalInodes: files,
  };
}

/** Busy time of all processors together since boot, in milliseconds. */
export function busyMs(stat: string): number {
  const [, user = 0, nice = 0, system = 0, , , irq = 0, softirq = 0] = (stat.split('\n')[0] ?? '')
    .split(/\s+/)
    .map(Number);
  return (user + nice + system + irq + softirq) * TICK_MS;
}

/** Node.js leaves out the time for soft interrupts, in which Linux handles packets. */
async function machineBusyMs(): Promise<number> {
  if (HAS_PROC) return busyMs(await readFile('/proc/stat', 'latin1'));
  return cpus().reduce((sum, { times: { user, nice, sys } }) => sum + user + nice + sys, 0);
}
