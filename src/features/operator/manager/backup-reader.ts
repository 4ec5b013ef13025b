import { equals } from '@bufbuild/protobuf';

import { fromBinary, BackupHeaderSchema, BackupPieceSchema, type BackupPiece } from '../../../api/index.js';
import { Code, isSwarmError, SwarmError, type Disk, type DiskFile } from '../../../base/index.js';
import type { BackupCrypto } from './backup-crypto.js';
import {
  damagedBackup,
  FILE_HEADER_BYTES_MAX,
  parseFileHeader,
  PIECE_FRAME_BYTES,
  pieceNonce,
  SEALED_BYTES_MAX,
  TAG_BYTES,
  type ParsedFileHeader,
} from './backup-format.js';
import { PieceCollector, type BackupContents } from './backup-pieces.js';

/** Required by `open`, but unused: the mode matters only for new files. */
const FILE_MODE = 0o600;

export interface BackupReaderDeps {
  readonly disk: Disk;
  readonly crypto: BackupCrypto;
}

/** A backup whose bytes have all been checked. */
export interface ReadBackup extends BackupContents {
  readonly fileBytes: number;
}

/**
 * Reads a whole backup file into memory and checks every byte of it.
 * @param secret the secret that it was made with, or several to try.
 * @throws SwarmError NotFound; InvalidArgument if it is no backup; FailedPrecondition if its format is newer or the key
 *   is wrong; DataLoss if it is damaged, truncated or combined from several files.
 */
export async function readBackup(
  path: string,
  secret: Uint8Array | readonly Uint8Array[],
  deps: BackupReaderDeps,
  signal: AbortSignal,
): Promise<ReadBackup> {
  const file = await deps.disk.open(path, { create: false, mode: FILE_MODE });
  try {
    const fileHeader = parseFileHeader(await file.read(0, FILE_HEADER_BYTES_MAX), path, deps.crypto);
    let failure: unknown = wrongKey(path);
    for (const one of secret instanceof Uint8Array ? [secret] : secret) {
      try {
        const key = await deps.crypto.scrypt(one, fileHeader.digest, fileHeader.cost);
        const contents = await readPieces(file, path, fileHeader, key, deps.crypto, signal);
        return { ...contents, fileBytes: await file.size() };
      } catch (error) {
        failure = error;
        if (!isSwarmError(error) || error.details['isWrongKey'] !== true) break;
      }
    }
    throw failure;
  } finally {
    await file.close();
  }
}

async function readPieces(
  file: DiskFile,
  path: string,
  fileHeader: ParsedFileHeader,
  key: Uint8Array,
  crypto: BackupCrypto,
  signal: AbortSignal,
): Promise<BackupContents> {
  const size = await file.size();
  const collector = new PieceCollector();
  let position = fileHeader.end;
  for (let number = 0; number === 0 || position < size; number++) {
    signal.throwIfAborted();
    const sealed = await readSealed(file, path, position, size);
    const next = position + PIECE_FRAME_BYTES + sealed.length;
    const isLast = next === size;
    const plain = crypto.open(key, pieceNonce(number, isLast), sealed);
    if (plain === undefined) {
      const isCut = isLast && crypto.open(key, pieceNonce(number, false), sealed) !== undefined;
      if (number === 0 && !isCut) throw wrongKey(path);
      throw damagedBackup(
        path,
        position,
        isCut ? 'the file is truncated after this piece' : `piece ${number} was changed`,
      );
    }
    collect(collector, plain, path, position, fileHeader, number);
    position = next;
  }
  try {
    return collector.finish();
  } catch (error) {
    throw notWhole(error, path, position);
  }
}

function collect(
  collector: PieceCollector,
  plain: Uint8Array,
  path: string,
  position: number,
  { backup }: ParsedFileHeader,
  number: number,
): void {
  let piece: BackupPiece;
  try {
    piece = fromBinary(BackupPieceSchema, plain);
    collector.add(piece);
  } catch (error) {
    throw notWhole(error, path, position);
  }
  if (number > 0) return;
  if (piece.piece.case === 'header' && equals(BackupHeaderSchema, piece.piece.value, backup)) return;
  throw damagedBackup(path, position, 'its header is not that of its contents');
}

async function readSealed(file: DiskFile, path: string, position: number, size: number): Promise<Uint8Array> {
  const frame = await file.read(position, PIECE_FRAME_BYTES);
  if (frame.length < PIECE_FRAME_BYTES) throw damagedBackup(path, position, 'the file is truncated here');
  const length = new DataView(frame.buffer, frame.byteOffset).getUint32(0, true);
  if (length < TAG_BYTES || length > SEALED_BYTES_MAX) {
    throw damagedBackup(path, position, `a piece of ${length} bytes cannot be`);
  }
  if (position + PIECE_FRAME_BYTES + length > size) throw damagedBackup(path, position, 'the file is truncated here');
  const sealed = await file.read(position + PIECE_FRAME_BYTES, length);
  if (sealed.length < length) throw damagedBackup(path, position, 'the file is truncated here');
  return sealed;
}

function wrongKey(path: string): SwarmError {
  return new SwarmError(
    Code.FAILED_PRECONDITION,
    `${path} cannot be opened: the key or passphrase is not the one that it was made with (or its first piece was changed)`,
    { details: { path, isWrongKey: true } },
  );
}

function notWhole(error: unknown, path: string, position: number): SwarmError {
  const why = isSwarmError(error) ? error.message : 'its contents cannot be understood';
  return damagedBackup(path, position, why, error);
}
