import type { Report } from './connection.js';

/** How much of a stream has passed. The first event has 0 bytes, and the last comes also after a failure. */
export type TransferEvent = { readonly kind: 'transfer'; readonly bytes: number; readonly isOver: boolean };

export async function* reportingBytes(
  chunks: AsyncIterable<Uint8Array>,
  report: Report<TransferEvent>,
): AsyncGenerator<Uint8Array, void, undefined> {
  let bytes = 0;
  try {
    await report({ kind: 'transfer', bytes, isOver: false });
    for await (const chunk of chunks) {
      yield chunk;
      await report({ kind: 'transfer', bytes: (bytes += chunk.length), isOver: false });
    }
  } finally {
    await report({ kind: 'transfer', bytes, isOver: true });
  }
}
