import type { PreparedAttachment } from '../../../agent/exec/index.js';
import { orAborted } from '../../../base/index.js';

/** Hands the prepared attachment from its task to the request that waits for it. Either may come first. */
export class PreparedAttachments {
  readonly #promises = new Map<string, PromiseWithResolvers<PreparedAttachment>>();

  /** Resolves when the container can be connected, and rejects when that failed. Call it once for each attachment. */
  async take(taskId: string, signal: AbortSignal): Promise<PreparedAttachment> {
    try {
      return await orAborted(this.#of(taskId).promise, signal);
    } finally {
      this.#promises.delete(taskId);
    }
  }

  resolve(taskId: string, attachment: PreparedAttachment): void {
    this.#of(taskId).resolve(attachment);
  }

  reject(taskId: string, error: unknown): void {
    this.#of(taskId).reject(error);
  }

  /** Call when no request can come any more. */
  forget(taskId: string): void {
    this.#promises.delete(taskId);
  }

  #of(taskId: string): PromiseWithResolvers<PreparedAttachment> {
    let pending = this.#promises.get(taskId);
    if (pending === undefined) {
      pending = Promise.withResolvers();
      pending.promise.catch(() => undefined);
      this.#promises.set(taskId, pending);
    }
    return pending;
  }
}
