interface Broadcast {
  readonly message: Uint8Array;
  /** What each send counts for. */
  readonly weight: number;
  sent: number;
}

/** Each message is sent this many times the logarithm of the number of members. Source: memberlist. */
const SENDS_PER_MAGNITUDE = 4;

/**
 * What a send counts for. It goes to three members, and memberlist counts each; only a message's author sends more.
 * Most members have a `known` message already. The author of a `confirmed` one repeats it to each member that lacks it.
 */
const WEIGHTS = { own: 1, heard: 3, known: 4, confirmed: Infinity } as const;

export type Spread = keyof typeof WEIGHTS;

/** Above this number of waiting messages, the oldest is dropped. */
const WAITING_MAX = 100_000;

/** Messages that must reach every member. Each is sent several times, to a few members at a time, new ones first. */
export class Broadcasts {
  /** Keyed by subject: a newer message replaces the older one about the same thing. */
  readonly #waiting = new Map<string, Broadcast>();

  get size(): number {
    return this.#waiting.size;
  }

  add(about: string, message: Uint8Array, spread: Spread = 'own'): void {
    this.#waiting.delete(about);
    if (this.#waiting.size >= WAITING_MAX) this.#waiting.delete(this.#waiting.keys().next().value as string);
    this.#waiting.set(about, { message, weight: WEIGHTS[spread], sent: 0 });
  }

  /** Messages for the next datagrams. Their total size, plus `bytesEach` for each, is at most `bytes`. */
  take(bytes: number, bytesEach: number, members: number, messagesMax: number): readonly Uint8Array[] {
    const sendsMax = SENDS_PER_MAGNITUDE * Math.ceil(Math.log10(members + 1));
    const taken: Uint8Array[] = [];
    let left = bytes;
    const fresh = [...this.#waiting].sort(([, a], [, b]) => a.sent - b.sent);
    for (const [about, broadcast] of fresh) {
      const needs = broadcast.message.length + bytesEach;
      if (taken.length >= messagesMax || left < bytesEach) break;
      if (needs > left) {
        // The author of a message too long for any datagram sends it on connections.
        if (needs > bytes) this.#waiting.delete(about);
        continue;
      }
      left -= needs;
      taken.push(broadcast.message);
      broadcast.sent += broadcast.weight;
      if (broadcast.sent >= sendsMax) this.#waiting.delete(about);
    }
    return taken;
  }
}
