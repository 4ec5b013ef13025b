import { sameBytes } from '../../base/index.js';
import type { PartCache } from './reader.js';

/** Shares a part with the one before it if they are equal, as the specs of tasks in a row often are. For one message. */
export class RepeatedParts implements PartCache {
  readonly #last = new Map<object, { readonly bytes: Uint8Array; readonly message: unknown }>();

  get<T>(kind: object, bytes: Uint8Array, decode: () => T): T {
    const last = this.#last.get(kind);
    if (last !== undefined && sameBytes(last.bytes, bytes)) return last.message as T;
    const message = decode();
    this.#last.set(kind, { bytes, message });
    return message;
  }
}
