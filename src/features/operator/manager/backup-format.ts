import {
  create,
  fromBinary,
  toBinary,
  BackupFileHeaderSchema,
  type BackupFileHeader,
  type BackupHeader,
} from '../../../api/index.js';
import { Code, SwarmError, type Random } from '../../../base/index.js';
import type { BackupCrypto, ScryptCost } from './backup-crypto.js';

/** Length of the digest at the end of the file header, in every version of the format. */
const DIGEST_BYTES = 32;

const MAGIC = new TextEncoder().encode('SWARMBKP');

/** The format that this program writes, and the newest that it reads. */
const FORMAT = 1;

/** Magic, format and length of the header message. */
const PREFIX_BYTES = MAGIC.length + 4 + 4;

/** A header has a few hundred bytes, so this limit detects a damaged length early. */
const HEADER_MESSAGE_BYTES_MAX = 64 * 2 ** 10;

const SALT_BYTES = 32;

/** Takes about half a second and 128 MiB. Source: OWASP's recommendation for scrypt. */
export const SCRYPT_COST: ScryptCost = { log2N: 17, r: 8, p: 1 };

/** Highest cost that a file may demand from its reader: 1 GiB and some seconds. */
const SCRYPT_MAX: ScryptCost = { log2N: 20, r: 8, p: 4 };

/** Bytes in front of each sealed piece. They hold its length, little-endian. */
export const PIECE_FRAME_BYTES = 4;

/** Length of the tag that AES-GCM adds to a piece. */
export const TAG_BYTES = 16;

/** Maximum size of a sealed piece: more than the largest object that a store accepts. */
export const SEALED_BYTES_MAX = 64 * 2 ** 20;

/** The header of a backup file, as read. */
export interface ParsedFileHeader {
  readonly header: BackupFileHeader;
  readonly backup: BackupHeader;
  readonly cost: ScryptCost;
  /** The key is derived from it, so it authenticates every byte of the header. */
  readonly digest: Uint8Array;
  /** Offset of the first piece. */
  readonly end: number;
}

/** The unencrypted header of a new backup file, and the digest from which its key is derived. */
export function encodeFileHeader(
  backup: BackupHeader,
  cost: ScryptCost,
  deps: { readonly crypto: BackupCrypto; readonly random: Random },
): { readonly bytes: Uint8Array; readonly digest: Uint8Array } {
  const message = toBinary(
    BackupFileHeaderSchema,
    create(BackupFileHeaderSchema, {
      backup,
      salt: deps.random.bytes(SALT_BYTES),
      scryptLog2N: cost.log2N,
      scryptR: cost.r,
      scryptP: cost.p,
    }),
  );
  const bytes = new Uint8Array(PREFIX_BYTES + message.length + DIGEST_BYTES);
  const view = new DataView(bytes.buffer);
  bytes.set(MAGIC);
  view.setUint32(MAGIC.length, FORMAT, true);
  view.setUint32(MAGIC.length + 4, message.length, true);
  bytes.set(message, PREFIX_BYTES);
  const digest = deps.crypto.sha256(bytes.subarray(0, PREFIX_BYTES + message.length));
  bytes.set(digest, PREFIX_BYTES + message.length);
  return { bytes, digest };
}

export function isBackupFile(start: Uint8Array): boolean {
  return Buffer.compare(start.subarray(0, MAGIC.length), MAGIC) === 0;
}

/** The header is always within this many bytes from the start of a file. */
export const FILE_HEADER_BYTES_MAX = PREFIX_BYTES + HEADER_MESSAGE_BYTES_MAX + DIGEST_BYTES;

/**
 * Reads the header of a file.
 * @throws SwarmError InvalidArgument when it is no backup, DataLoss when damaged, FailedPrecondition when newer.
 */
export function parseFileHeader(start: Uint8Array, path: string, crypto: BackupCrypto): ParsedFileHeader {
  if (start.length < PREFIX_BYTES || !isBackupFile(start)) {
    throw new SwarmError(Code.INVALID_ARGUMENT, `${path} is not a backup of a swarm`, { details: { path } });
  }
  const view = new DataView(start.buffer, start.byteOffset, start.byteLength);
  const format = view.getUint32(MAGIC.length, true);
  const length = view.getUint32(MAGIC.length + 4, true);
  const messageEnd = PREFIX_BYTES + length;
  const end = messageEnd + DIGEST_BYTES;
  if (length > HEADER_MESSAGE_BYTES_MAX || start.length < end) throw damagedBackup(path, 0, 'its header is incomplete');
  const digest = start.slice(messageEnd, end);
  if (Buffer.compare(crypto.sha256(start.subarray(0, messageEnd)), digest) !== 0) {
    throw damagedBackup(path, 0, 'its header does not match its checksum');
  }
  if (format > FORMAT) {
    const text = `${path} has format ${format}; this program reads up to ${FORMAT}: use the newer program that wrote it`;
    throw new SwarmError(Code.FAILED_PRECONDITION, text, { details: { path, format } });
  }
  return { ...readMessage(start.subarray(PREFIX_BYTES, messageEnd), path), digest, end };
}

function readMessage(bytes: Uint8Array, path: string): Pick<ParsedFileHeader, 'header' | 'backup' | 'cost'> {
  let header: BackupFileHeader;
  try {
    header = fromBinary(BackupFileHeaderSchema, bytes);
  } catch (error) {
    throw damagedBackup(path, PREFIX_BYTES, 'its header cannot be understood', error);
  }
  const { backup, scryptLog2N, scryptR, scryptP } = header;
  if (backup === undefined) throw damagedBackup(path, PREFIX_BYTES, 'its header does not say what it holds');
  const cost = { log2N: scryptLog2N, r: scryptR, p: scryptP };
  for (const name of ['log2N', 'r', 'p'] as const) {
    if (cost[name] < 1 || cost[name] > SCRYPT_MAX[name]) {
      throw damagedBackup(path, PREFIX_BYTES, `its key derivation asks for ${name}=${cost[name]}`);
    }
  }
  return { header, backup, cost };
}

/** Nonce of a piece: whether it is the last one, and its number. No two files share a key. */
export function pieceNonce(number: number, isLast: boolean): Uint8Array {
  const nonce = new Uint8Array(12);
  const view = new DataView(nonce.buffer);
  view.setUint32(0, isLast ? 1 : 0);
  view.setBigUint64(4, BigInt(number));
  return nonce;
}

/** Error that says where a file is damaged. */
export function damagedBackup(path: string, offset: number, why: string, cause?: unknown): SwarmError {
  return new SwarmError(Code.DATA_LOSS, `${path} is damaged at offset ${offset}: ${why}. Use another copy of it`, {
    details: { path, offset },
    cause,
  });
}
