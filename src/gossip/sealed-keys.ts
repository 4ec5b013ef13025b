// The leader gives new network keys to a node without a session through the other nodes. A removed node can read the
// gossip, so these keys are sealed once more, with a key of the receiving node.
import { createCipheriv, createDecipheriv, createHmac } from 'node:crypto';

import { create, fromBinary, gossip, toBinary } from '../api/index.js';
import { concatBytes } from '../base/index.js';

const CIPHER = 'aes-256-gcm';
const NONCE_BYTES = 12;
const TAG_BYTES = 16;

export type PlainKey = Pick<gossip.KeyRing_Key, 'subsystem' | 'key' | 'lamportTime'>;

/** A node's own key. Every leader derives the same from a secret that only managers have. */
export function nodeKeyOf(managersSecret: string, nodeId: string): Uint8Array {
  return hmac(managersSecret, `network keys for node ${nodeId}`);
}

/** The nonce follows from the content, so the same keys always give the same bytes. */
export function sealKeys(nodeKey: Uint8Array, keys: readonly PlainKey[]): Uint8Array {
  const ring = { keys: keys.map(({ subsystem, key, lamportTime }) => ({ subsystem, key, lamportTime })) };
  const plain = toBinary(gossip.KeyRingSchema, create(gossip.KeyRingSchema, ring));
  const nonce = hmac(hmac(nodeKey, 'nonce'), plain).subarray(0, NONCE_BYTES);
  const cipher = createCipheriv(CIPHER, hmac(nodeKey, 'cipher'), nonce);
  return concatBytes([nonce, cipher.update(plain), cipher.final(), cipher.getAuthTag()]);
}

/** Undefined unless the keys were sealed with this node key. */
export function openKeys(nodeKey: Uint8Array, sealed: Uint8Array): readonly PlainKey[] | undefined {
  if (nodeKey.length === 0) return undefined;
  try {
    const nonce = sealed.subarray(0, NONCE_BYTES);
    const decipher = createDecipheriv(CIPHER, hmac(nodeKey, 'cipher'), nonce, { authTagLength: TAG_BYTES });
    decipher.setAuthTag(sealed.subarray(-TAG_BYTES));
    const plain = concatBytes([decipher.update(sealed.subarray(NONCE_BYTES, -TAG_BYTES)), decipher.final()]);
    return fromBinary(gossip.KeyRingSchema, plain).keys;
  } catch {
    return undefined;
  }
}

function hmac(key: string | Uint8Array, data: string | Uint8Array): Uint8Array {
  return new Uint8Array(createHmac('sha256', key).update(data).digest());
}
