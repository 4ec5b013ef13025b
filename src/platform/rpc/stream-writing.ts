import type { Http2Stream } from 'node:http2';

import { frameParts } from './frames.js';

/**
 * Writes one message. If the next one must wait, resolves when it may follow, and also when the stream is closed: the
 * reading side reports how a call has ended.
 */
export function writeFrame(stream: Http2Stream, message: Uint8Array): Promise<void> | undefined {
  if (stream.destroyed || stream.writableEnded || writeParts(stream, frameParts(message))) return undefined;
  return new Promise<void>((resolve) => {
    const onFree = (): void => {
      stream.off('drain', onFree);
      stream.off('close', onFree);
      resolve();
    };
    stream.once('drain', onFree);
    stream.once('close', onFree);
  });
}

function writeParts(stream: Http2Stream, parts: readonly Uint8Array[]): boolean {
  if (parts.length === 1) return stream.write(parts[0]);
  stream.cork();
  const isFree = parts.map((part) => stream.write(part)).every(Boolean);
  stream.uncork();
  return isFree;
}
