import { readFile, statfs } from 'node:fs/promises';
import { availableParallelism } from 'node:os';

import type { DiskSpace, MachineSample } from '../agent/exec/index.js';

/** Length of a clock tick in /proc/stat. Source: Linux, where it is fixed for programs. */
export const TICK_MS = 10;

/** Measures this machine. `dataDir` is a directory on the file system that holds the tasks' data. */
export async function measureMachine(dataDir: string): Promise<MachineSample> {
  const [stat, memory, disk] = await Promise.all([
    readFile('/proc/stat', 'latin1'),
    readFile('/proc/meminfo', 'latin1'),
    statfs(dataDir),
  ]);
  const memoryBytesTotal = memoryField(memory, 'MemTotal');
  return {
    cpuMs: busyMs(stat),
    memoryBytes: memoryBytesTotal - memoryField(memory, 'MemAvailable'),
    processors: availableParallelism(),
    memoryBytesTotal,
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

function memoryField(text: string, name: string): number {
  const kilobytes = new RegExp(`^${name}:\\s*(\\d+) kB$`, 'm').exec(text)?.[1];
  return Number(kilobytes ?? 0) * 1024;
}
