// What the sender of a volume's changes tells the receiver. Nodes of different releases exchange it, so only add to it.
import { createCipheriv, createSecretKey } from 'node:crypto';

/** The most data in one change. */
export const DATA_BYTES_MAX = 512 * 1024;

/** Leaves space for many extended attributes. */
const JSON_BYTES_MAX = 16 * 2 ** 20;

/** The lengths of the JSON and of the data. */
const HEAD_BYTES = 8;

export const CHANGE_BYTES_MAX = HEAD_BYTES + JSON_BYTES_MAX + DATA_BYTES_MAX;

const NONCE = Buffer.alloc(12);

/** With a key in a buffer, Node.js takes five times as long to start a checksum. */
const PUBLIC_KEY = createSecretKey(Buffer.alloc(16));

export interface Metadata {
  readonly mode: number;
  readonly uid: number;
  readonly gid: number;
  /** 0 unless it is a regular file. */
  readonly size: number;
  readonly mtimeNs: string;
  readonly attributes: readonly (readonly [name: string, value: string])[];
}

/** Paths are such as `/base/5`, and empty for the root. `metadata` follows the writes to a file. */
export type Change = { readonly path: string } & (
  | { readonly kind: 'create'; readonly type: number; readonly target: string; readonly device: number }
  | { readonly kind: 'link'; readonly existing: string }
  | { readonly kind: 'write'; readonly position: number; readonly checksum: string }
  | ({ readonly kind: 'metadata' } & Metadata)
  | { readonly kind: 'remove' }
);

export function encodeChange(change: Change, data: Uint8Array = new Uint8Array()): readonly Uint8Array[] {
  const head = Buffer.from(' '.repeat(HEAD_BYTES) + JSON.stringify(change));
  head.writeUInt32BE(head.length - HEAD_BYTES, 0);
  head.writeUInt32BE(data.length, 4);
  return [head, data];
}

/** The changes in a buffer that has only whole ones. */
export function* changesIn(buffer: Buffer): Generator<readonly [Change, Buffer], void> {
  for (let at = 0; at < buffer.length; ) {
    const dataAt = at + HEAD_BYTES + buffer.readUInt32BE(at);
    const end = dataAt + buffer.readUInt32BE(at + 4);
    if (end > buffer.length || end - dataAt > DATA_BYTES_MAX) throw new Error('the source sent too large a change');
    yield [JSON.parse(buffer.toString('utf8', at + HEAD_BYTES, dataAt)) as Change, buffer.subarray(dataAt, end)];
    at = end;
  }
}

/**
 * GMAC, which takes a fraction of the time of SHA-256. Nobody can construct a collision while the key and the results
 * stay secret. Without a key, it detects accidents.
 */
export function checksumOf(data: Uint8Array, key = PUBLIC_KEY): Buffer {
  const cipher = createCipheriv('aes-128-gcm', key, NONCE).setAAD(data);
  cipher.final();
  return cipher.getAuthTag();
}

/** Each change is verified by itself. Both sides also count their files, to show that none was left out. */
export function digestOf(entries: number, bytes: number): string {
  return `${entries} entries, ${bytes} bytes`;
}
