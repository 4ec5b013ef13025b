import { canceled, overflow, WakeUp } from '../base/index.js';
import type { ObjectEvent, StoreEvent, Subscription, WatchOptions } from './store.js';
import { TABLE_NAMES, type TableName } from './tables.js';

/** Default limit for events that wait for one subscriber. A healthy subscriber never has that many. */
const QUEUE_MAX = 1_000_000;

/** Calls back at once, or soon: see `MemoryStoreDeps.giveWay`. */
export type GiveWay = (next: () => void) => void;

/**
 * Publishes changes to subscribers. They are grouped by table, so that each event is offered only where it may matter.
 */
export class Publisher {
  readonly #byTable: ReadonlyMap<TableName, Group> = new Map(TABLE_NAMES.map((table) => [table, new Group()]));
  readonly #ofCommits = new Group();
  readonly #giveWay: GiveWay | undefined;
  /** Subscribers with new events that still wait to be woken. */
  #asleep = new Set<Subscriber>();

  constructor(giveWay?: GiveWay) {
    this.#giveWay = giveWay;
  }

  subscribe(options: WatchOptions): Subscription {
    const groups = (options.tables ?? TABLE_NAMES).map((table) => this.#byTable.get(table) as Group);
    if (options.commits !== false) groups.push(this.#ofCommits);
    const subscriber = new Subscriber(options, {
      wake: () => this.#wake(subscriber),
      leave: () => {
        for (const group of groups) group.delete(subscriber);
      },
    });
    for (const group of groups) group.add(subscriber);
    return subscriber;
  }

  /** Publishes the changes of one transaction, in order, then its commit. */
  publish(events: readonly ObjectEvent[], version: bigint): void {
    if (events.length === 0) return;
    for (const event of events) {
      for (const subscriber of (this.#byTable.get(event.table) as Group).members) subscriber.offer(event);
    }
    const commit: StoreEvent = { kind: 'commit', version };
    for (const subscriber of this.#ofCommits.members) subscriber.push(commit);
  }

  /** Wakes everyone whose events arrive until then together. */
  #wake(subscriber: Subscriber): void {
    if (this.#giveWay === undefined) {
      subscriber.wake();
      return;
    }
    this.#asleep.add(subscriber);
    if (this.#asleep.size > 1) return;
    this.#giveWay(() => {
      const woken = this.#asleep;
      this.#asleep = new Set();
      for (const each of woken) each.wake();
    });
  }
}

/** Subscribers that get the same events. Each event passes all of them, which is faster in a list than in a set. */
class Group {
  readonly #set = new Set<Subscriber>();
  #list: readonly Subscriber[] | undefined;

  get members(): readonly Subscriber[] {
    return (this.#list ??= [...this.#set]);
  }

  add(subscriber: Subscriber): void {
    this.#set.add(subscriber);
    this.#list = undefined;
  }

  delete(subscriber: Subscriber): void {
    this.#set.delete(subscriber);
    this.#list = undefined;
  }
}

interface SubscriberHost {
  /** Has {@link Subscriber.wake} called, now or soon. */
  wake(): void;
  leave(): void;
}

class Subscriber implements Subscription {
  #events: StoreEvent[] = [];
  /** Set at the end. Makes the error for the reader. */
  #ending: (() => unknown) | undefined;
  readonly #wakeUp = new WakeUp();
  readonly #filter: ((event: ObjectEvent) => boolean) | undefined;
  readonly #queueMax: number;
  readonly #bytes: WatchOptions['bytes'];
  #waitingBytes = 0;
  readonly #host: SubscriberHost;

  constructor({ filter, queueMax = QUEUE_MAX, bytes }: WatchOptions, host: SubscriberHost) {
    this.#filter = filter;
    this.#queueMax = queueMax;
    this.#bytes = bytes;
    this.#host = host;
  }

  offer(event: ObjectEvent): void {
    try {
      if (this.#filter !== undefined && !this.#filter(event)) return;
      if (this.#bytes !== undefined) this.#waitingBytes += this.#bytes.of(event);
    } catch (error) {
      // The error belongs to the subscriber. Here it would interrupt a commit.
      return this.#end(() => error);
    }
    this.push(event);
  }

  push(event: StoreEvent): void {
    if (this.#events.length >= this.#queueMax || this.#waitingBytes > (this.#bytes?.max ?? Infinity)) {
      this.#end(() => overflow('the subscriber of store events'));
      return;
    }
    this.#events.push(event);
    if (this.#events.length === 1) this.#host.wake();
  }

  wake(): void {
    this.#wakeUp.notify();
  }

  async next(signal: AbortSignal): Promise<readonly StoreEvent[]> {
    signal.throwIfAborted();
    while (this.#events.length === 0) {
      if (this.#ending !== undefined) throw this.#ending();
      await this.#wakeUp.wait(signal);
    }
    return this.take();
  }

  take(): readonly StoreEvent[] {
    const events = this.#events;
    this.#events = [];
    this.#waitingBytes = 0;
    return events;
  }

  [Symbol.dispose](): void {
    this.#end(() => canceled('the subscription to store events'));
  }

  /** Drops the waiting events, which are useless after a gap. */
  #end(ending: () => unknown): void {
    if (this.#ending !== undefined) return;
    this.#ending = ending;
    this.#events = [];
    this.#host.leave();
    this.#wakeUp.notify();
  }
}
