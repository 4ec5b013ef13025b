import { scratchBytes } from '../../base/index.js';
import { crc32c } from './crc32c.js';

/** The kinds of records. The numbers are part of the file format. */
export const RecordKind = {
  /** `RaftMember`: the owner of the log. First in every segment. */
  METADATA: 1,
  /** `raftpb.Entry`; the data of normal entries is sealed. Replaces all entries from its index on. */
  ENTRY: 2,
  /** `raftpb.HardState`. */
  HARD_STATE: 3,
  /** `raftpb.SnapshotMetadata` with index and term: the log continues after this entry. */
  BASE: 4,
  /** A slice of a snapshot file, sealed; see `snapshot-file.ts`. */
  SLICE: 5,
  /** The end of a snapshot file. */
  END: 6,
  /**
   * A former `ENTRY` whose data was given up to free its space. Only the byte of the kind is changed, which no crash can
   * tear, so the checksum no longer applies. The number differs from that of an entry in seven bits.
   */
  HOLLOW: 0x7d,
} as const;

export type RecordKind = (typeof RecordKind)[keyof typeof RecordKind];

/** A record before it is framed. */
export interface NewRecord {
  readonly kind: RecordKind;
  readonly payload: Uint8Array;
}

/** A record found in a file. */
export interface FoundRecord extends NewRecord {
  readonly batch: bigint;
  /** Whether the batch ends with this record. */
  readonly last: boolean;
  /** Where the record and the next one start. */
  readonly start: number;
  readonly end: number;
}

/**
 * Frame, little endian: u32 checksum of everything after it, u32 length of the payload, u64 batch, u8 kind, u8 flags (1
 * = last of its batch), six zero bytes; then the payload, padded with zeros to a multiple of 8.
 *
 * The checksum is seeded with the salt of its file, so that user data that looks like a record (a copy of another log,
 * for example) is not mistaken for one when a damaged file is searched.
 */
export const FRAME_BYTES = 24;

/** Records start at multiples of this. */
export const RECORD_ALIGNMENT = 8;

/**
 * Maximum size of a payload, in bytes. It is above the size of any entry or slice, and reveals damaged lengths early.
 */
export const PAYLOAD_BYTES_MAX = 64 * 2 ** 20;

/** Position of the kind in a frame. */
export const KIND_AT = 16;

/** The unit in which file systems free space, in bytes. */
const BLOCK_BYTES = 4_096;

/** The start of a record that stays when it is hollowed, in bytes: its frame, and the entry's term and index. */
const HOLLOW_HEAD_BYTES = 128;

const LAST_OF_BATCH = 1;

/** Encodes one batch, which counts as a whole or not at all. `records` must not be empty. For short-lived use. */
export function encodeBatch(records: readonly NewRecord[], batch: bigint, salt: number): Uint8Array {
  const length = batchBytes(records);
  const bytes = scratchBytes(length).fill(0);
  const view = new DataView(bytes.buffer, bytes.byteOffset, length);
  let at = 0;
  for (const [position, { kind, payload }] of records.entries()) {
    view.setUint32(at + 4, payload.length, true);
    view.setBigUint64(at + 8, batch, true);
    view.setUint8(at + KIND_AT, kind);
    view.setUint8(at + 17, position === records.length - 1 ? LAST_OF_BATCH : 0);
    bytes.set(payload, at + FRAME_BYTES);
    view.setUint32(at, crc32c(bytes, salt, at + 4, at + FRAME_BYTES + payload.length), true);
    at += framedBytes(payload.length);
  }
  return bytes;
}

/** Size that these records take in a file. */
export function batchBytes(records: readonly NewRecord[]): number {
  return records.reduce((total, record) => total + framedBytes(record.payload.length), 0);
}

/** Size that a payload of this length takes in a file. */
export function framedBytes(payloadBytes: number): number {
  return FRAME_BYTES + Math.ceil(payloadBytes / RECORD_ALIGNMENT) * RECORD_ALIGNMENT;
}

/** The record at `start`; undefined if there is no complete and undamaged one. */
export function parseRecord(bytes: Uint8Array, start: number, salt: number): FoundRecord | undefined {
  if (start + FRAME_BYTES > bytes.length) return undefined;
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  const length = view.getUint32(start + 4, true);
  const payloadStart = start + FRAME_BYTES;
  const kind = view.getUint8(start + KIND_AT);
  const flags = view.getUint8(start + 17);
  if (!isRecordKind(kind) || flags > LAST_OF_BATCH || !isPadding(view, start)) return undefined;
  if (length > PAYLOAD_BYTES_MAX || payloadStart + length > bytes.length) return undefined;
  const payload = bytes.subarray(payloadStart, payloadStart + length);
  const batch = view.getBigUint64(start + 8, true);
  const record = { kind, payload, batch, last: flags === LAST_OF_BATCH, start, end: start + framedBytes(length) };
  if (kind === RecordKind.HOLLOW) return checkHollow(bytes, record, salt);
  return crc32c(bytes, salt, start + 4, payloadStart + length) === view.getUint32(start, true) ? record : undefined;
}

/** The whole blocks within the data of an entry, whose record has this place in its file. */
export function holeOf({ start, end }: Pick<FoundRecord, 'start' | 'end'>): { position: number; length: number } {
  const position = Math.ceil((start + HOLLOW_HEAD_BYTES) / BLOCK_BYTES) * BLOCK_BYTES;
  return { position, length: Math.max(0, end - (end % BLOCK_BYTES) - position) };
}

/** A record is only hollow if it has a hole. Until then it is the entry that it was, so no changed byte loses one. */
function checkHollow(bytes: Uint8Array, record: FoundRecord, salt: number): FoundRecord | undefined {
  const asEntry = Buffer.from(bytes.subarray(record.start, record.end));
  asEntry[KIND_AT] = RecordKind.ENTRY;
  if (parseRecord(asEntry, 0, salt) !== undefined) return { ...record, kind: RecordKind.ENTRY };
  return asEntry.includes(Buffer.alloc(BLOCK_BYTES)) ? record : undefined;
}

function isPadding(view: DataView, start: number): boolean {
  return view.getUint16(start + 18, true) === 0 && view.getUint32(start + 20, true) === 0;
}

function isRecordKind(kind: number): kind is RecordKind {
  return (kind >= RecordKind.METADATA && kind <= RecordKind.END) || kind === RecordKind.HOLLOW;
}
