import { fstatSync, statfsSync, type Stats } from 'node:fs';

import type { Descriptor } from './descriptors.js';
import type { SystemCalls } from './system-calls.js';

/** The unit of `Stats.blocks`. */
export const SECTOR_BYTES = 512;

/** ext4, XFS and Btrfs. Source: statfs(2). */
const RELIABLE_FILE_SYSTEMS = new Set([0xef53, 0x58465342, 0x9123683e]);

/** In bytes, without the end. */
export type Range = readonly [start: number, end: number];

/**
 * Whether the file system notices the first write to a clean page. It then changes the file's time, and no longer
 * reports a hole there. ZFS, for example, has reported holes in place of data that were not yet on the disk.
 */
export function isOnReliableFileSystem(path: string): boolean {
  return RELIABLE_FILE_SYSTEMS.has(statfsSync(path).type);
}

/** The size of a file without its holes. */
export function dataBytesOf({ size, blocks }: Stats): number {
  return Math.min(size, blocks * SECTOR_BYTES);
}

/** The parts of a file outside which it has only zeros, in order. */
export function dataRanges(
  system: SystemCalls | undefined,
  file: Descriptor,
  stats = fstatSync(file.fd),
): readonly Range[] {
  const { size } = stats;
  if (size === 0) return [];
  if (system === undefined || dataBytesOf(stats) === size || !isOnReliableFileSystem(file.path)) return [[0, size]];
  const ranges: Range[] = [];
  for (let start = system.seek(file, 'data', 0); start < size; ) {
    const end = Math.min(size, system.seek(file, 'hole', start));
    ranges.push([start, end]);
    start = system.seek(file, 'data', end);
  }
  return ranges;
}

/** Sorts the ranges, and joins those that touch. */
export function mergeRanges(ranges: readonly Range[]): readonly Range[] {
  const merged: [number, number][] = [];
  for (const [start, end] of ranges.toSorted(([a], [b]) => a - b)) {
    const last = merged.at(-1);
    if (last !== undefined && last[1] >= start) last[1] = Math.max(last[1], end);
    else merged.push([start, end]);
  }
  return merged;
}

/** Cuts the ranges at each multiple of `bytes`. */
export function* splitRanges(ranges: readonly Range[], bytes: number): Generator<Range, void> {
  for (const [start, end] of ranges) {
    for (let at = start - (start % bytes); at < end; at += bytes)
      yield [Math.max(start, at), Math.min(end, at + bytes)];
  }
}
