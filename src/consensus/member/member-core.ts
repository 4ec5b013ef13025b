import { Code, type Clock, errorText, type Logger, type Random, SwarmError } from '../../base/index.js';
import {
  LOCAL_APPEND_THREAD,
  LOCAL_APPLY_THREAD,
  NONE,
  RawNode,
  type BasicStatus,
  type Message,
  type RaftId,
  type RaftLogger,
  type RaftOptions,
  type RaftStorage,
  type ReadState,
  type Role,
} from '../../raft/index.js';
import type { History } from './history.js';

/** Does the work that the core requests. No method may call the core before it returns, except `collected`. */
export interface CoreOwner {
  /** Makes the content of the message durable. */
  append(message: Message): void;
  /** Applies the entries that the message carries. */
  apply(message: Message): void;
  send(messages: readonly Message[]): void;
  readsConfirmed(reads: readonly ReadState[]): void;
  /** All pending work has been handed out. This method may call the core. */
  collected(): void;
  /** This member no longer leads. Entries after `committed` in its log may be replaced. */
  leadershipLost(committed: bigint, hasQuorum: boolean): void;
  /** Role, leader, term or commit index may have changed. */
  moved(before: CoreView, after: CoreView): void;
  /** An invariant is broken: the member must end. */
  broken(error: SwarmError): void;
}

/** The current state of the core. */
export interface CoreView {
  readonly role: Role;
  readonly leaderId: RaftId;
  readonly term: bigint;
  readonly committed: bigint;
}

/**
 * The pure core with its environment. Collects the work that the core requests once the event loop is free, so that
 * input that arrives together is handled together.
 */
export class MemberCore {
  readonly #raw: RawNode;
  readonly #clock: Clock;
  readonly #owner: CoreOwner;
  #view: CoreView;
  #leadsFrom = 0n;
  #isScheduled = false;
  #isStopped = false;

  constructor(
    options: RaftOptions,
    deps: {
      readonly storage: RaftStorage;
      readonly random: Random;
      readonly clock: Clock;
      readonly log: Logger;
    },
    owner: CoreOwner,
  ) {
    this.#raw = new RawNode(options, { storage: deps.storage, random: deps.random, logger: loggerOf(deps.log) });
    this.#clock = deps.clock;
    this.#owner = owner;
    this.#view = viewOf(this.#raw.basicStatus());
  }

  get view(): CoreView {
    return this.#view;
  }

  get lastIndex(): bigint {
    return this.#raw.lastIndex;
  }

  get history(): History {
    const raw = this.#raw;
    const { term, role, leaderId, committed } = this.#view;
    return {
      term,
      isLeader: role === 'leader',
      leaderId,
      committed: { index: committed, term: raw.termAt(committed) },
      last: { index: raw.lastIndex, term: raw.termAt(raw.lastIndex) },
      entryAt: (index) => raw.entryAt(index),
    };
  }

  /** The last index of the log when this member was elected. It acts for the group once that entry is applied. */
  get leadsFrom(): bigint {
    return this.#leadsFrom;
  }

  /** Passes input to the core. @throws SwarmError Internal when an invariant is broken; the member then ends. */
  act<T>(work: (raw: RawNode) => T): T {
    const result = this.#do(work);
    this.#schedule();
    return result;
  }

  /** As {@link act}, but collects the resulting work at once. */
  actNow(work: (raw: RawNode) => void): void {
    this.#do(work);
    this.collect();
  }

  #do<T>(work: (raw: RawNode) => T): T {
    if (this.#isStopped) throw new SwarmError(Code.UNAVAILABLE, 'the raft member has ended');
    try {
      const result = work(this.#raw);
      this.#check();
      return result;
    } catch (error) {
      throw this.#broken(error);
    }
  }

  /** Reads from the core. */
  ask<T>(read: (raw: RawNode) => T): T {
    return read(this.#raw);
  }

  /** Collects pending work as soon as the event loop is free. */
  #schedule(): void {
    if (this.#isScheduled || this.#isStopped) return;
    this.#isScheduled = true;
    this.#clock.setTimer(0, () => {
      this.#isScheduled = false;
      if (!this.#isStopped) this.collect();
    });
  }

  /** Collects pending work now. */
  collect(): void {
    const messages: Message[] = [];
    try {
      while (!this.#isStopped && this.#raw.hasReady()) this.#handOut(messages);
    } catch (error) {
      this.#broken(error);
      return;
    }
    if (messages.length > 0) this.#owner.send(messages);
    if (!this.#isStopped) this.#owner.collected();
  }

  /** Stops all further input to the core. */
  stop(): void {
    this.#isStopped = true;
  }

  #handOut(messages: Message[]): void {
    const ready = this.#raw.ready();
    for (const message of ready.messages) {
      if (message.to === LOCAL_APPEND_THREAD) this.#owner.append(message);
      else if (message.to === LOCAL_APPLY_THREAD) this.#owner.apply(message);
      else messages.push(message);
    }
    if (ready.readStates.length > 0) this.#owner.readsConfirmed(ready.readStates);
  }

  #check(): void {
    const before = this.#view;
    const after = viewOf(this.#raw.basicStatus());
    this.#view = after;
    const wasLeader = before.role === 'leader';
    const isSameLeadership = after.role === 'leader' && after.term === before.term;
    if (!wasLeader && after.role === 'leader') this.#leadsFrom = this.#raw.lastIndex;
    if (wasLeader && !isSameLeadership) {
      // Entries that were not committed before may have been replaced by now.
      this.#owner.leadershipLost(before.committed, after.term !== before.term || after.leaderId !== NONE);
    }
    this.#owner.moved(before, after);
  }

  #broken(error: unknown): SwarmError {
    this.#isStopped = true;
    const text = `raft invariant violated, stopping this manager to protect its log: ${errorText(error)}`;
    const failure = new SwarmError(Code.INTERNAL, text, { cause: error });
    this.#owner.broken(failure);
    return failure;
  }
}

function viewOf({ role, lead, term, commit }: BasicStatus): CoreView {
  return { role, leaderId: lead, term, committed: commit };
}

/** Logs the core's info lines at level debug, because they are details for debugging. */
function loggerOf(log: Logger): RaftLogger {
  return {
    debug: (text) => log.debug({ module: 'raft' }, text),
    info: (text) => log.debug({ module: 'raft' }, text),
    warning: (text) => log.warn({ module: 'raft' }, text),
    error: (text) => log.error({ module: 'raft' }, text),
  };
}
