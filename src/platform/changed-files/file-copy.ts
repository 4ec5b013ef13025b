import {
  constants,
  copyFileSync,
  fchmodSync,
  fchownSync,
  fstatSync,
  ftruncateSync,
  futimesSync,
  type Stats,
} from 'node:fs';

import { readFully, writeFully, type Descriptor } from './descriptors.js';
import { dataRanges, mergeRanges, splitRanges, type Range } from './holes.js';
import { SystemCalls } from './system-calls.js';

/** Two such buffers stay in the processor's cache. */
const READ_BYTES = 256 * 1024;

const BLOCK_BYTES = 4_096;

const system = SystemCalls.load();
const wanted = Buffer.alloc(READ_BYTES);
const found = Buffer.alloc(READ_BYTES);

/** Lets the copy share the blocks of the source. False if the file system cannot. */
export function reflink(source: Descriptor, copy: Descriptor): boolean {
  try {
    copyFileSync(source.path, copy.path, constants.COPYFILE_FICLONE_FORCE);
    return true;
  } catch {
    return false;
  }
}

/**
 * Reads no holes, and writes only the blocks that differ. So renewing a large copy does not wait for the disk.
 * @param beforeWrite gets the number of bytes, or 0 after each read, and may throw.
 */
export function copyContent(
  source: Descriptor,
  copy: Descriptor,
  stats: Stats,
  beforeWrite: (bytes: number) => void,
): void {
  const copiedBytes = fstatSync(copy.fd).size;
  ftruncateSync(copy.fd, stats.size);
  // The source may have a new hole where the copy has data.
  const ranges = mergeRanges([
    ...dataRanges(system, source, stats),
    ...(copiedBytes > 0 ? dataRanges(system, copy) : []),
  ]);
  for (const [position, limit] of splitRanges(ranges, READ_BYTES)) {
    const length = readFully(source.fd, wanted.subarray(0, limit - position), position);
    found.fill(0, position < copiedBytes ? readFully(copy.fd, found.subarray(0, length), position) : 0, length);
    beforeWrite(0);
    for (const [start, end] of differences(length)) {
      beforeWrite(end - start);
      writeFully(copy.fd, wanted.subarray(start, end), position + start);
    }
  }
}

function differences(length: number): readonly Range[] {
  const ranges: [number, number][] = [];
  if (wanted.compare(found, 0, length, 0, length) === 0) return ranges;
  for (let start = 0; start < length; start += BLOCK_BYTES) {
    const end = Math.min(length, start + BLOCK_BYTES);
    const last = ranges.at(-1);
    if (wanted.compare(found, start, end, start, end) === 0) continue;
    if (last?.[1] === start) last[1] = end;
    else ranges.push([start, end]);
  }
  return ranges;
}

export function copyMetadata(source: Descriptor, copy: Descriptor): void {
  const { uid, gid, mode, atimeMs, mtimeMs } = fstatSync(source.fd);
  fchownSync(copy.fd, uid, gid);
  const [refused] = system?.replaceAttributes(copy, system.attributesOf(source)) ?? [];
  if (refused !== undefined) throw new Error(`the scratch space cannot store the extended attribute ${refused}`);
  fchmodSync(copy.fd, mode);
  futimesSync(copy.fd, atimeMs / 1_000, mtimeMs / 1_000);
}
