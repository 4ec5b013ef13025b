import type { StreamRaftMessageRequest, raftpb } from '../../api/index.js';
import { raftpb as wire } from '../../api/index.js';
import { Code, Pace, SwarmError, type Clock } from '../../base/index.js';
import { messageTypeName } from './message-codec.js';

/** Joins messages that arrive in pieces. Limits the total size of all incomplete ones. */
export class MessageAssembler {
  readonly #bytesMax: number;
  readonly #clock: Clock;
  #bytes = 0;

  constructor(bytesMax: number, deps: { readonly clock: Clock }) {
    this.#bytesMax = bytesMax;
    this.#clock = deps.clock;
  }

  /** Bytes of all incomplete messages. */
  get bytes(): number {
    return this.#bytes;
  }

  /**
   * The single message of a stream. Only a snapshot may come in several pieces, which differ only in their part of its
   * data. Source: SwarmKit.
   * @throws SwarmError InvalidArgument for pieces that do not belong together; the stream's error.
   */
  async assemble(
    requests: AsyncIterable<StreamRaftMessageRequest>,
    signal: AbortSignal,
  ): Promise<raftpb.Message | undefined> {
    const pieces: raftpb.Message[] = [];
    let bytes = 0;
    try {
      for await (const { message } of requests) {
        if (message === undefined) throw mismatch(`piece ${pieces.length + 1} has no message`);
        const first = pieces[0];
        if (first !== undefined) checkPiece(first, message);
        const length = message.snapshot?.data.length ?? 0;
        bytes += length;
        this.#bytes += length;
        if (this.#bytes > this.#bytesMax) {
          throw mismatch(`the snapshots in progress have more than the ${this.#bytesMax} bytes that are allowed`);
        }
        pieces.push(message);
      }
      return await this.#join(pieces, bytes, signal);
    } finally {
      this.#bytes -= bytes;
    }
  }

  async #join(
    pieces: readonly raftpb.Message[],
    bytes: number,
    signal: AbortSignal,
  ): Promise<raftpb.Message | undefined> {
    const [first] = pieces;
    if (first?.snapshot === undefined || pieces.length === 1) return first;
    const data = new Uint8Array(bytes);
    const pace = new Pace(this.#clock, signal);
    let at = 0;
    for (const piece of pieces) {
      const part = piece.snapshot?.data ?? new Uint8Array(0);
      data.set(part, at);
      at += part.length;
      if (pace.isDue()) await pace.rest();
    }
    first.snapshot.data = data;
    return first;
  }
}

function checkPiece(first: raftpb.Message, piece: raftpb.Message): void {
  if (piece.index !== first.index) {
    throw new SwarmError(
      Code.INVALID_ARGUMENT,
      `Raft message chunk with index ${piece.index} is different from the previously received raft message index ${first.index}`,
    );
  }
  if (piece.type !== wire.MessageType.MsgSnap || first.type !== wire.MessageType.MsgSnap) {
    const type = first.type === wire.MessageType.MsgSnap ? piece.type : first.type;
    const text = `Raft message chunk is not of type ${wire.MessageType.MsgSnap}`;
    throw new SwarmError(Code.INVALID_ARGUMENT, `${text} but ${messageTypeName(type)}`);
  }
  const differing = (['from', 'to', 'term'] as const).find((field) => piece[field] !== first[field]);
  if (differing !== undefined) throw mismatch(`${differing} is ${piece[differing]} after ${first[differing]}`);
  const metadata = first.snapshot?.metadata;
  const other = piece.snapshot?.metadata;
  if (metadata?.index !== other?.index || metadata?.term !== other?.term) {
    throw mismatch(`the snapshot ends at index ${other?.index ?? 0} after ${metadata?.index ?? 0}`);
  }
}

function mismatch(problem: string): SwarmError {
  return new SwarmError(Code.INVALID_ARGUMENT, `message: pieces of a raft message do not fit: ${problem}`);
}
