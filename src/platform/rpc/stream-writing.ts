import type { Http2Stream } from 'node:http2';

/**
 * Writes one message. If the next one must wait, resolves when it may follow, and also when the stream is closed: the
 * reading side reports how a call has ended.
 */
export function writeFrame(stream: Http2Stream, frame: Buffer): Promise<void> | undefined {
  if (stream.destroyed || stream.writableEnded || stream.write(frame)) return undefined;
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
