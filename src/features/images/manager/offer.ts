import {
  create,
  OfferedNode_Answer,
  OfferedNodeSchema,
  ReceivedImageSchema,
  type ImageOffer,
  type OfferedNode,
  type ReceivedImage,
} from '../../../api/index.js';
import { Code, SwarmError, WakeUp, type Clock } from '../../../base/index.js';

/** Maximum number of parts that wait for a node. Beyond that, the sender waits too. */
const PARTS_WAITING_MAX = 16;

/** A node gives up on a sender that sends nothing for this long. Reading a large image before the first part takes time. */
const SILENCE_MS = 10 * 60_000;

interface Receiver {
  readonly layersPresent: number;
  readonly parts: Uint8Array[];
  readonly changed: WakeUp;
  isEnded: boolean;
}

/** The transfer of an image to some nodes. */
export class Offer {
  readonly #receivers = new Map<string, Receiver>();
  readonly #outcomes = new Map<string, string>();
  readonly #changed = new WakeUp();
  readonly #life = new AbortController();

  constructor(
    readonly message: ImageOffer,
    readonly nodeIds: readonly string[],
    private readonly clock: Clock,
  ) {}

  /** The responses, once all nodes have responded or the time is up. */
  async answers(untilMs: number, signal: AbortSignal): Promise<readonly OfferedNode[]> {
    const isOpen = (id: string): boolean => !this.#receivers.has(id) && !this.#outcomes.has(id);
    while (this.nodeIds.some(isOpen) && this.clock.monotonicMs() < untilMs) {
      await this.#changed.waitUntil(this.clock, untilMs, signal);
    }
    return this.nodeIds.map((nodeId) => {
      const receiver = this.#receivers.get(nodeId);
      const error = this.#outcomes.get(nodeId);
      const answer = receiver === undefined ? answerOf(error) : OfferedNode_Answer.READY;
      const layersPresent = receiver?.layersPresent ?? 0;
      return create(OfferedNodeSchema, { nodeId, answer, layersPresent, error: error ?? '' });
    });
  }

  /** The number of lowest layers that all receiving nodes have. */
  get layersPresent(): number {
    return Math.min(
      this.message.layers.length,
      ...this.#activeReceivers().map(([, { layersPresent }]) => layersPresent),
    );
  }

  /** Records that a node has the image, or that its transfer failed. */
  report(nodeId: string, error: string): void {
    if (!this.nodeIds.includes(nodeId)) return;
    this.#outcomes.set(nodeId, error);
    this.#receivers.get(nodeId)?.changed.notify();
    this.#changed.notify();
  }

  /** The parts for a node, as the sender provides them. */
  async *receive(
    nodeId: string,
    layersPresent: number,
    signal: AbortSignal,
  ): AsyncGenerator<Uint8Array, void, undefined> {
    if (!this.nodeIds.includes(nodeId)) throw new SwarmError(Code.NOT_FOUND, 'this image is not for this node');
    const receiver: Receiver = { layersPresent, parts: [], changed: new WakeUp(), isEnded: false };
    this.#receivers.set(nodeId, receiver);
    this.#changed.notify();
    try {
      for (;;) {
        const part = receiver.parts.shift();
        if (part !== undefined) {
          this.#changed.notify();
          yield part;
        } else if (receiver.isEnded) return;
        else await this.#nextPart(receiver, signal);
      }
    } finally {
      if (!receiver.isEnded) this.report(nodeId, 'the connection to the node ended');
    }
  }

  async #nextPart({ changed }: Receiver, signal: AbortSignal): Promise<void> {
    const untilMs = this.clock.monotonicMs() + SILENCE_MS;
    await changed.waitUntil(this.clock, untilMs, signal);
    this.#life.signal.throwIfAborted();
    if (this.clock.monotonicMs() >= untilMs)
      throw new SwarmError(Code.DEADLINE_EXCEEDED, 'the sender has stopped sending');
  }

  /** Ends the transfer early, so that engines do not wait for the rest of the archive. */
  cancel(reason: SwarmError): void {
    this.#life.abort(reason);
    for (const { changed } of this.#receivers.values()) changed.notify();
  }

  /** Passes a part to every node that is still receiving. Waits while one of them has too many unread parts. */
  async send(part: Uint8Array, stallMs: number, signal: AbortSignal): Promise<void> {
    for (const [nodeId, receiver] of this.#activeReceivers()) {
      const untilMs = this.clock.monotonicMs() + stallMs;
      while (receiver.parts.length >= PARTS_WAITING_MAX && !this.#outcomes.has(nodeId)) {
        if (this.clock.monotonicMs() >= untilMs)
          this.report(nodeId, `the node accepted no data for ${stallMs / 1_000} s`);
        else await this.#changed.waitUntil(this.clock, untilMs, signal);
      }
      if (this.#outcomes.has(nodeId)) continue;
      receiver.parts.push(part);
      receiver.changed.notify();
    }
    if (this.#activeReceivers().length === 0)
      throw new SwarmError(Code.ABORTED, `no node accepts the image: ${this.#errors()}`);
  }

  /** Ends the archive, and waits until every node has loaded it or has failed. */
  async finish(untilMs: number, signal: AbortSignal): Promise<readonly ReceivedImage[]> {
    for (const receiver of this.#receivers.values()) {
      receiver.isEnded = true;
      receiver.changed.notify();
    }
    while (this.#activeReceivers().length > 0 && this.clock.monotonicMs() < untilMs) {
      await this.#changed.waitUntil(this.clock, untilMs, signal);
    }
    return [...this.#receivers.keys()].map((nodeId) =>
      create(ReceivedImageSchema, {
        nodeId,
        error: this.#outcomes.get(nodeId) ?? 'the node has not loaded it in time',
      }),
    );
  }

  #activeReceivers(): readonly [string, Receiver][] {
    return [...this.#receivers].filter(([nodeId]) => !this.#outcomes.has(nodeId));
  }

  #errors(): string {
    return [...new Set(this.#outcomes.values())].join('; ');
  }
}

function answerOf(error: string | undefined): OfferedNode_Answer {
  if (error === undefined) return OfferedNode_Answer.NONE;
  return error === '' ? OfferedNode_Answer.HAS_IMAGE : OfferedNode_Answer.REFUSED;
}
