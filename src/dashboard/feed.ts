import { promisify } from 'node:util';
import { gzip } from 'node:zlib';

import { NEVER, Pace, sleep, WakeUp, type Clock, type Timer } from '../base/index.js';
import { KINDS, type Changes, type Kind, type Rows } from './model/rows.js';
import { Swarm } from './model/swarm.js';
import { pictureText } from './picture-text.js';

/** Minimum time between two updates to browsers; people cannot follow more. */
const PERIOD_MS = 250;

/** Large updates are less frequent, so that a busy swarm costs the manager and the browsers little. */
const PERIOD_MS_MAX = 2_000;
const BYTES_PER_MS = 20;

/** A browser that reconnects within this time gets the messages that it missed, unless they exceed the second limit. */
const KEPT_MS = 120_000;
const KEPT_BYTES_MAX = 8_000_000;

/** How often an idle stream sends a keep-alive. */
const SIGN_OF_LIFE_MS = 10_000;

/** How long the swarm is still read after the last browser has left. */
const AUDIENCE_MS = 120_000;

/** Browsers that open the page within this time get the same snapshot, and then the changes since. */
const SHARED_MS = 3_000;

/** After this time, the page opens without data and says so. */
const FIRST_PICTURE_MS = 3_000;

const compress = promisify(gzip);

interface Message {
  readonly seq: number;
  readonly atMs: number;
  /** As a server-sent event, encoded once for all browsers. */
  readonly text: Uint8Array;
}

type Pending = { readonly [K in Kind]: Map<string, Rows[Kind] | undefined> } & {
  status: Pick<Changes, 'health' | 'connection'>;
};

/** The state of the swarm for all browsers: one snapshot, then the changes in numbered messages. */
export class Feed {
  readonly swarm = new Swarm();
  /** The container of each task. Browsers need none of them. */
  readonly containers = new Map<string, string>();
  /** Called before each message, to put what has changed. Returns whether more is waiting. */
  collect: () => boolean = () => false;
  readonly #clock: Clock;
  readonly #followers = new Set<WakeUp>();
  #pending: Pending | undefined;
  #timer: Timer | undefined;
  #kept: Message[] = [];
  #bytes = 0;
  #seq = 0;
  #periodMs = PERIOD_MS;
  #picture: { readonly seq: number; readonly atMs: number; readonly body: Promise<Uint8Array> } | undefined;
  #seenMs = Number.NEGATIVE_INFINITY;
  /** Readers that wait until somebody is watching. */
  readonly #waiting = new Set<WakeUp>();
  /** Requests that wait for the first snapshot. */
  readonly #early = new Set<WakeUp>();

  constructor({ clock }: { readonly clock: Clock }) {
    this.#clock = clock;
  }

  put<K extends Kind>(kind: K, row: Rows[K]): void {
    this.swarm.put(kind, row);
    const changed: Map<string, Rows[Kind] | undefined> = this.#due()[kind];
    changed.set(row.id, row);
  }

  remove(kind: Kind, id: string): void {
    if (!this.swarm[`${kind}s`].has(id)) return;
    this.swarm.remove(kind, id);
    this.#due()[kind].set(id, undefined);
  }

  /** Updates the health of the managers or the state of the connection to them. */
  tell(status: Pending['status']): void {
    this.swarm.apply({ seq: 0, atMs: 0, ...status });
    const pending = this.#due();
    pending.status = { ...pending.status, ...status };
    if (status.connection !== undefined) for (const reader of this.#early) reader.notify();
  }

  /** The whole snapshot as compressed JSON. Browsers that ask at the same time share it. */
  async picture(signal: AbortSignal): Promise<Uint8Array> {
    this.#notice();
    if (this.swarm.connection.state === 'reading') await this.#beginning(signal);
    const nowMs = this.#clock.monotonicMs();
    if (this.#picture === undefined || nowMs - this.#picture.atMs >= SHARED_MS || !this.#isKept(this.#picture.seq)) {
      this.#send();
      const text = pictureText(this.swarm.whole(this.#seq, this.#clock.nowMs()), new Pace(this.#clock, NEVER));
      this.#picture = { seq: this.#seq, atMs: nowMs, body: text.then((whole) => compress(whole, { level: 4 })) };
    }
    return this.#picture.body;
  }

  /** Whether all messages after this number are still there. */
  #isKept(seq: number): boolean {
    return seq + 1 >= (this.#kept[0]?.seq ?? this.#seq + 1);
  }

  /**
   * The messages after number `after`, as server-sent events, until the signal aborts. If they are no longer kept, the
   * stream ends with the event `reset`, and the browser then requests a new snapshot.
   */
  async *follow(after: number, signal: AbortSignal): AsyncGenerator<string | Uint8Array, void, undefined> {
    const wakeUp = new WakeUp();
    this.#followers.add(wakeUp);
    this.#notice();
    try {
      let next = after + 1;
      yield this.#signOfLife();
      while (!signal.aborted) {
        if (!this.#isKept(next - 1) || next > this.#seq + 1) {
          yield 'event: reset\ndata: {}\n\n';
          return;
        }
        const missed = this.#kept.slice(next - (this.#kept[0]?.seq ?? next));
        next += missed.length;
        if (missed.length === 0) yield this.#signOfLife();
        else for (const { text } of missed) yield text;
        await wakeUp.waitUntil(this.#clock, this.#clock.monotonicMs() + SIGN_OF_LIFE_MS, signal);
      }
    } catch (error) {
      if (!signal.aborted) throw error;
    } finally {
      this.#followers.delete(wakeUp);
      this.#seenMs = this.#clock.monotonicMs();
    }
  }

  /** Begins to read the swarm, because somebody is about to open the page. */
  expect(): void {
    this.#notice();
  }

  /** Resolves while somebody is watching, or was until recently. */
  async someone(signal: AbortSignal): Promise<void> {
    const arrival = new WakeUp();
    this.#waiting.add(arrival);
    try {
      while (!this.#isWatched()) await arrival.wait(signal);
    } finally {
      this.#waiting.delete(arrival);
    }
  }

  /** Resolves when nobody has been watching for a while. */
  async nobody(signal: AbortSignal): Promise<void> {
    while (this.#isWatched()) await sleep(this.#clock, AUDIENCE_MS / 4, signal);
  }

  /** The swarm is read only while somebody is watching, so the first browser has to wait a moment. */
  async #beginning(signal: AbortSignal): Promise<void> {
    const reader = new WakeUp();
    this.#early.add(reader);
    try {
      await reader.waitUntil(this.#clock, this.#clock.monotonicMs() + FIRST_PICTURE_MS, signal);
    } finally {
      this.#early.delete(reader);
    }
  }

  #isWatched(): boolean {
    return this.#followers.size > 0 || this.#clock.monotonicMs() - this.#seenMs < AUDIENCE_MS;
  }

  #notice(): void {
    this.#seenMs = this.#clock.monotonicMs();
    for (const arrival of this.#waiting) arrival.notify();
  }

  #signOfLife(): string {
    return `event: alive\ndata: ${this.#clock.nowMs()}\n\n`;
  }

  /** Drops all objects. Browsers that return get a new snapshot. */
  clear(): void {
    this.containers.clear();
    this.swarm.apply({ seq: 0, atMs: 0, isWhole: true });
    this.#pending = this.#picture = undefined;
    this.#kept = [];
    this.#bytes = 0;
    this.#seq++;
    for (const follower of this.#followers) follower.notify();
  }

  /** Has {@link collect} called soon. */
  announce(): void {
    this.#timer ??= this.#clock.setTimer(this.#periodMs, () => this.#send());
  }

  #due(): Pending {
    this.announce();
    this.#pending ??= { node: new Map(), service: new Map(), task: new Map(), network: new Map(), status: {} };
    return this.#pending;
  }

  #send(): void {
    const hasMore = this.collect();
    this.#timer?.cancel();
    this.#timer = hasMore ? this.#clock.setTimer(0, () => this.#send()) : undefined;
    if (this.#pending === undefined) return;
    const pending = this.#pending;
    this.#pending = undefined;
    this.#seq++;
    // Before the first snapshot, no browser has anything that could change.
    if (this.#picture === undefined) return;
    const atMs = this.#clock.nowMs();
    const changes = changesOf(pending, this.#seq, atMs);
    const text = Buffer.from(`id: ${this.#seq}\ndata: ${JSON.stringify(changes)}\n\n`);
    this.#periodMs = Math.min(PERIOD_MS_MAX, PERIOD_MS + text.length / BYTES_PER_MS);
    this.#keep({ seq: this.#seq, atMs, text });
    for (const follower of this.#followers) follower.notify();
  }

  #keep(message: Message): void {
    this.#kept.push(message);
    this.#bytes += message.text.length;
    let drop = 0;
    for (const { atMs, text } of this.#kept) {
      if (message.atMs - atMs < KEPT_MS && this.#bytes <= KEPT_BYTES_MAX) break;
      this.#bytes -= text.length;
      drop++;
    }
    if (drop > 0) this.#kept = this.#kept.slice(drop);
  }
}

function changesOf(pending: Pending, seq: number, atMs: number): Changes {
  const put: Partial<Record<Kind, unknown>> = {};
  const gone: Partial<Record<Kind, readonly string[]>> = {};
  for (const kind of KINDS) {
    const rows = [...pending[kind].values()].filter((row) => row !== undefined);
    const ids = [...pending[kind]].filter(([, row]) => row === undefined).map(([id]) => id);
    if (rows.length > 0) put[kind] = rows;
    if (ids.length > 0) gone[kind] = ids;
  }
  return { seq, atMs, put: put as NonNullable<Changes['put']>, gone, ...pending.status };
}
