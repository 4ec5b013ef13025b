import { Code, isSwarmError, SwarmError } from '../../base/index.js';
import { crc32c } from './crc32c.js';
import { FRAME_BYTES, type FoundRecord, parseRecord, RECORD_ALIGNMENT, RecordKind } from './record.js';

/** Version of the file format. Readers refuse a higher one. */
export const FORMAT_VERSION = 1;

export const HEADER_BYTES = 64;

/** Compared at once, because a segment ends with a mebibyte of zeros. The length must be a power of 8. */
const ZEROS = new Uint8Array(4096);

/** First bytes of a file. They distinguish a segment from a snapshot. */
export type Magic = 'SWARMLOG' | 'SWARMSNP';

/** Header of a segment or a snapshot file. */
export interface FileHeader {
  /** Initial value of every checksum in this file. */
  readonly salt: number;
  /** Number of the segment, counted from 1 without gaps; 0 in a snapshot. */
  readonly sequence: bigint;
  /** Number of the first batch in this file. */
  readonly firstBatch: bigint;
}

/**
 * Header, little endian: 8 bytes magic, u32 version, u32 salt, u64 sequence, u64 first batch, zeros. The last four
 * bytes are the checksum of all others.
 */
export function encodeHeader(magic: Magic, header: FileHeader): Uint8Array {
  const bytes = new Uint8Array(HEADER_BYTES);
  const view = new DataView(bytes.buffer);
  bytes.set(new TextEncoder().encode(magic));
  view.setUint32(8, FORMAT_VERSION, true);
  view.setUint32(12, header.salt, true);
  view.setBigUint64(16, header.sequence, true);
  view.setBigUint64(24, header.firstBatch, true);
  view.setUint32(HEADER_BYTES - 4, crc32c(bytes.subarray(0, HEADER_BYTES - 4)), true);
  return bytes;
}

/** @throws SwarmError DataLoss when damaged, FailedPrecondition when of a newer format. */
export function parseHeader(magic: Magic, bytes: Uint8Array, path: string): FileHeader {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  if (bytes.length < HEADER_BYTES) throw damaged(path, 0, `the header has ${bytes.length} bytes of ${HEADER_BYTES}`);
  if (new TextDecoder('latin1').decode(bytes.subarray(0, 8)) !== magic)
    throw damaged(path, 0, `it does not start with ${magic}`);
  if (crc32c(bytes.subarray(0, HEADER_BYTES - 4)) !== view.getUint32(HEADER_BYTES - 4, true)) {
    throw damaged(path, 0, 'the checksum of the header does not match');
  }
  const version = view.getUint32(8, true);
  if (version > FORMAT_VERSION) {
    throw new SwarmError(
      Code.FAILED_PRECONDITION,
      `${path} has format ${version}; this program reads up to ${FORMAT_VERSION}: use the newer program that wrote it`,
      { details: { path, version } },
    );
  }
  return {
    salt: view.getUint32(12, true),
    sequence: view.getBigUint64(16, true),
    firstBatch: view.getBigUint64(24, true),
  };
}

export interface SegmentScan {
  /** Number of the next batch. */
  readonly nextBatch: bigint;
  /** Start and end of the last complete batch. */
  readonly lastStart: number;
  readonly end: number;
  /** Whether anything but zeros follows: a batch whose write was cut short. */
  readonly torn: boolean;
}

/**
 * Reads a segment up to its last complete batch, and passes on the records of each batch.
 *
 * A batch is written only after the previous one was synced. Damage without a later batch is therefore a write that a
 * crash cut short, and nothing of it was acknowledged. Damage before a later batch has hit synced data.
 * @throws SwarmError DataLoss in the second case.
 */
export function scanSegment(
  bytes: Uint8Array,
  header: FileHeader,
  path: string,
  take: (batch: readonly FoundRecord[]) => void,
): SegmentScan {
  let incomplete: FoundRecord[] = [];
  let nextBatch = header.firstBatch;
  let lastStart = HEADER_BYTES;
  let end = HEADER_BYTES;
  let at = HEADER_BYTES;
  for (;;) {
    const record = parseRecord(bytes, at, header.salt);
    if (record === undefined || record.batch !== nextBatch) break;
    incomplete.push(record);
    at = record.end;
    if (record.last) {
      take(incomplete);
      incomplete = [];
      nextBatch++;
      lastStart = end;
      end = at;
    }
  }
  const written = endOfContent(bytes, end);
  const torn = written > end;
  if (torn && hasLaterBatch(bytes, { from: at, to: written }, header.salt, nextBatch)) {
    throw damaged(path, at, 'a record is damaged, and undamaged ones follow it');
  }
  return { nextBatch, lastStart, end, torn };
}

/** The error for a file that must not be used in its current state, with the remedy. */
export function damaged(path: string, offset: number, what: string): SwarmError {
  const damage = `${path} is damaged at offset ${offset}: ${what}`;
  return new SwarmError(
    Code.DATA_LOSS,
    `${damage}. Nothing was changed. Restore the directory "raft" from a ` +
      `backup; or, if other managers hold the state, remove this node from the swarm and join it again`,
    { details: { path, offset, damage } },
  );
}

/** What an error of {@link damaged} has found, without the remedy; undefined for any other error. */
export function damageIn(error: unknown): string | undefined {
  const damage = isSwarmError(error) ? error.details['damage'] : undefined;
  return typeof damage === 'string' ? damage : undefined;
}

/** Whether a later batch has a record that starts in this range. */
function hasLaterBatch(
  bytes: Uint8Array,
  { from, to }: { readonly from: number; readonly to: number },
  salt: number,
  batch: bigint,
): boolean {
  for (let at = from; at < to && at + FRAME_BYTES <= bytes.length; at += RECORD_ALIGNMENT) {
    const record = parseRecord(bytes, at, salt);
    // Any data may look like a hollow record, which has no checksum.
    if (record !== undefined && record.kind !== RecordKind.HOLLOW && record.batch > batch) return true;
  }
  return false;
}

/** Where the zeros at the end of a file begin; at least `from`. */
function endOfContent(bytes: Uint8Array, from: number): number {
  let end = bytes.length;
  for (let step = ZEROS.length; step >= 1; step /= 8) {
    while (end - step >= from && Buffer.compare(bytes.subarray(end - step, end), ZEROS.subarray(0, step)) === 0) {
      end -= step;
    }
  }
  return end;
}
