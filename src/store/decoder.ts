import {
  fromBinary,
  InternalRaftRequestSchema,
  SnapshotSchema,
  StoreActionSchema,
  type InternalRaftRequest,
  type PartCache,
  type Snapshot,
  type StoreAction,
} from '../api/index.js';
import { deepFreeze } from './freeze.js';

/** Maximum number of decoded messages in the cache. It only bounds the memory. */
const INTERNED_MAX = 8192;

/**
 * Total size of their encodings, in bytes, at which the cache is cleared too: a spec may be as large as a log entry.
 */
const INTERNED_BYTES_MAX = 8 * 2 ** 20;

/**
 * Decodes data from the log. Specs and networks of tasks are decoded once for each distinct encoding and shared: they
 * make up nearly all of a task, and all tasks of a service have the same ones.
 */
export class StoreDecoder {
  readonly #parts = new Interned();

  /** The data of a normal log entry. */
  request(bytes: Uint8Array): InternalRaftRequest {
    return fromBinary(InternalRaftRequestSchema, bytes, this.#parts);
  }

  /** One action of a log entry. */
  action(bytes: Uint8Array): StoreAction {
    return fromBinary(StoreActionSchema, bytes, this.#parts);
  }

  /** The data of a raft snapshot. */
  snapshot(bytes: Uint8Array): Snapshot {
    return fromBinary(SnapshotSchema, bytes, this.#parts);
  }
}

/** A cache of decoded messages by their encoding. Cleared when it is full. */
class Interned implements PartCache {
  readonly #decoded = new Map<string, { readonly kind: object; readonly message: unknown }>();
  #bytes = 0;

  get<T>(kind: object, bytes: Uint8Array, decode: () => T): T {
    const key = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength).toString('latin1');
    const known = this.#decoded.get(key);
    if (known?.kind === kind) return known.message as T;
    const message = deepFreeze(decode());
    if (this.#decoded.size >= INTERNED_MAX || this.#bytes + bytes.length > INTERNED_BYTES_MAX) {
      this.#decoded.clear();
      this.#bytes = 0;
    }
    this.#decoded.set(key, { kind, message });
    this.#bytes += bytes.length;
    return message;
  }
}
