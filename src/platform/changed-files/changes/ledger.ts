// What a sender knows of the receiver's files, in the form in which it outlasts the sender's process.
import { gunzipSync, gzipSync } from 'node:zlib';

import { RAW } from '../descriptors.js';
import type { FileVersion } from '../file-scan.js';
import type { SentBlocks } from './sent-blocks.js';

/** The longest string of V8 has a little less than 512 MiB. */
const JSON_BYTES_MAX = 500 * 2 ** 20;

export interface Ledger {
  /** Of the checksums. */
  readonly key: Buffer;
  /** Whether the receiver has made it of its own files. Then only names, types and checksums count. */
  readonly isForeign: boolean;
  readonly files: readonly LedgerFile[];
  /** Each with the index of its file. A directory comes before its entries. */
  readonly paths: readonly (readonly [path: string, file: number])[];
}

export interface LedgerFile {
  readonly identity: string;
  readonly ino: number;
  readonly blocks: SentBlocks;
  readonly version: FileVersion | undefined;
}

/** The checksums of a sparse file have gaps, so they are listed with their indexes. */
type StoredFile = Omit<LedgerFile, 'blocks'> & { readonly size: number; readonly sums: readonly [string, string][] };
type Stored = Pick<Ledger, 'isForeign' | 'paths'> & { readonly key: string; readonly files: readonly StoredFile[] };

export function encodeLedger({ key, isForeign, files, paths }: Ledger): Uint8Array {
  const storedFiles = files.map(({ identity, ino, version, blocks: { size, checksums } }): StoredFile => {
    const sums = Object.entries(checksums).map(([at, text]): [string, string] => [at, btoa(text)]);
    return { identity, ino, version, size, sums };
  });
  const stored: Stored = { key: key.toString(RAW), isForeign, files: storedFiles, paths };
  return gzipSync(JSON.stringify(stored), { level: 1 });
}

export function decodeLedger(bytes: Uint8Array): Ledger {
  const stored = JSON.parse(gunzipSync(bytes, { maxOutputLength: JSON_BYTES_MAX }).toString()) as Stored;
  const files = stored.files.map(({ identity, ino, version, size, sums }) => {
    const checksums: string[] = [];
    for (const [at, text] of sums) checksums[Number(at)] = atob(text);
    return { identity, ino, version, blocks: { size, checksums } };
  });
  return { ...stored, key: Buffer.from(stored.key, RAW), files };
}
