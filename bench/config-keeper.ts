/** The least that creating a config takes: no routes, checks, transactions, Raft, events or metrics. */
import { createCipheriv, createSecretKey, randomBytes, randomUUID } from 'node:crypto';
import type { ServerResponse } from 'node:http';
import { crc32 } from 'node:zlib';

const HEADERS = new Map([
  ['Api-Version', '1.41'],
  ['Content-Type', 'application/json'],
  ['Docker-Experimental', 'false'],
  ['Ostype', 'linux'],
  ['Server', 'Docker/20.10.24 (linux)'],
]);

const key = createSecretKey(randomBytes(32));
const nonce = Buffer.alloc(12);
const configs = new Map<string, { readonly name: string; readonly data: Buffer }>();
const idsByName = new Map<string, string>();

/** Keeps the config in memory. Returns its encrypted record with a checksum, and the text of the answer. */
export function keep(body: Buffer, response: ServerResponse): { readonly record: Buffer; readonly text: string } {
  const { Name: name, Data } = JSON.parse(body.toString()) as { readonly Name: string; readonly Data: string };
  const id = randomUUID();
  const data = Buffer.from(Data, 'base64');
  configs.set(id, { name, data });
  idsByName.set(name, id);
  nonce.writeUInt32LE(configs.size);
  const cipher = createCipheriv('aes-256-gcm', key, nonce);
  const plain = Buffer.concat([Buffer.from(id + name), data]);
  const record = Buffer.concat([new Uint8Array(4), nonce, cipher.update(plain), cipher.final(), cipher.getAuthTag()]);
  record.writeUInt32LE(crc32(record));
  response.setHeaders(HEADERS);
  return { record, text: JSON.stringify({ ID: id }) };
}
