import type { Http2Stream } from 'node:http2';

import { toSwarmError, UsedBuffers, type SwarmError } from '../../base/index.js';
import { MessageQueue } from '../../rpc/index.js';
import { FrameDecoder } from './frames.js';

/** Unread bytes before HTTP/2's flow control slows the sender down. */
const WAITING_BYTES_MAX = 256 * 1024;

/** Smaller messages make enough other garbage for V8 to collect in time. */
const BULK_BYTES_MIN = 8 * 1024;

/** Reads the messages of one direction of a call from its HTTP/2 stream. */
export class MessageReader {
  readonly messages: MessageQueue;
  readonly #decoder: FrameDecoder;
  #used: UsedBuffers | undefined;

  /** @param onBroken called when the sender violates the framing. Nothing is read after that. */
  constructor(
    stream: Http2Stream,
    options: { readonly messageBytesMax: number; readonly encoding: string },
    onBroken: (error: SwarmError) => void,
  ) {
    this.messages = new MessageQueue(() => stream.resume());
    this.#decoder = new FrameDecoder(options.messageBytesMax, options.encoding);
    stream.on('data', (chunk: Buffer) => {
      if (this.messages.isEnded) return;
      try {
        for (const message of this.#decoder.push(chunk)) {
          if (message.length >= BULK_BYTES_MIN) (this.#used ??= new UsedBuffers()).add(message.length);
          this.messages.put(message);
        }
      } catch (error) {
        onBroken(toSwarmError(error));
        return;
      }
      if (this.messages.waitingBytes > WAITING_BYTES_MAX) stream.pause();
    });
  }

  /** Whether the input so far ends within a message. */
  get isInsideMessage(): boolean {
    return this.#decoder.isInsideMessage;
  }
}
