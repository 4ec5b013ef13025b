import {
  constants,
  copyFileSync,
  fchmodSync,
  fchownSync,
  fstatSync,
  ftruncateSync,
  futimesSync,
  readSync,
} from 'node:fs';

import { writeFully, type Descriptor } from './descriptors.js';
import { SystemCalls } from './system-calls.js';

/** Two such buffers stay in the processor's cache. */
const READ_BYTES = 256 * 1024;

const BLOCK_BYTES = 4_096;

const system = SystemCalls.load();
const [wanted, found] = [Buffer.alloc(READ_BYTES), Buffer.alloc(READ_BYTES)];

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
 * Writes only the blocks that differ. So holes stay holes, and renewing a large copy does not wait for the disk.
 * @param beforeWrite gets the number of bytes, or 0 after each read, and may throw.
 */
export function copyContent(
  source: Descriptor,
  copy: Descriptor,
  size: number,
  beforeWrite: (bytes: number) => void,
): void {
  const copiedBytes = fstatSync(copy.fd).size;
  ftruncateSync(copy.fd, size);
  for (let position = 0, length = 1; position < size && length > 0; position += length) {
    length = readSync(source.fd, wanted, 0, Math.min(READ_BYTES, size - position), position);
    found.fill(0, position < copiedBytes ? readSync(copy.fd, found, 0, length, position) : 0, length);
    beforeWrite(0);
    for (const [start, end] of differences(length)) {
      beforeWrite(end - start);
      writeFully(copy.fd, wanted.subarray(start, end), position + start);
    }
  }
}

function differences(length: number): readonly (readonly [number, number])[] {
  const ranges: [number, number][] = [];
  if (wanted.compare(found, 0, length, 0, length) === 0) return ranges;
  for (let start = 0; start < length; start += BLOCK_BYTES) {
    const [end, last] = [Math.min(length, start + BLOCK_BYTES), ranges.at(-1)];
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
