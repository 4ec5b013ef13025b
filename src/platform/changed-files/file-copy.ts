import {
  constants,
  copyFileSync,
  fchmodSync,
  fchownSync,
  fstatSync,
  ftruncateSync,
  futimesSync,
  readSync,
  writeSync,
} from 'node:fs';

import { loadKoffi } from '../koffi.js';
import type { Descriptor } from './descriptors.js';

/** Two such buffers stay in the processor's cache. */
const READ_BYTES = 256 * 1024;

const BLOCK_BYTES = 4_096;

/** The limit of Linux for a value, and for the list of names. */
const ATTRIBUTE_BYTES_MAX = 65_536;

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
      for (let at = start; at < end; ) at += writeSync(copy.fd, wanted, at, end - at, position + at);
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
  copyAttributes?.(source.fd, copy.fd);
  fchmodSync(copy.fd, mode);
  futimesSync(copy.fd, atimeMs / 1_000, mtimeMs / 1_000);
}

const copyAttributes = attributeCopier();

/** Copies extended attributes, which hold ACLs too. The label of SELinux stays, or the job could not read the copy. */
function attributeCopier(): ((source: number, copy: number) => void) | undefined {
  const koffi = loadKoffi();
  if (koffi === undefined) return undefined;
  const libc = koffi.load('libc.so.6');
  const list = libc.func('long flistxattr(int, void *, size_t)');
  const get = libc.func('long fgetxattr(int, const void *, void *, size_t)');
  const set = libc.func('int fsetxattr(int, const void *, const void *, size_t, int)');
  const remove = libc.func('int fremovexattr(int, const void *)');
  const buffer = Buffer.alloc(ATTRIBUTE_BYTES_MAX);
  const namesOf = (fd: number): readonly Buffer[] =>
    buffer
      .toString('latin1', 0, Math.max(0, list(fd, buffer, buffer.length)))
      .split('\0')
      .filter((name) => name !== '' && name !== 'security.selinux')
      .map((name) => Buffer.from(`${name}\0`, 'latin1'));
  return (source, copy) => {
    for (const name of namesOf(copy)) remove(copy, name);
    for (const name of namesOf(source)) {
      const length = get(source, name, buffer, buffer.length);
      if (length >= 0 && set(copy, name, buffer, length, 0) !== 0) {
        throw new Error(`the scratch space does not take an extended attribute (error ${koffi.errno()})`);
      }
    }
  };
}
