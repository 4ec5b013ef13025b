import { Code, orAborted, SwarmError } from '../../base/index.js';
import type { ConfChange, Entry } from '../../raft/index.js';
import { lostLeadership } from '../group/index.js';
import type { Applied } from './state-machine.js';

/** Maximum number of waiting membership changes. */
const WAITING_MAX = 64;

interface Proposed {
  readonly index: bigint;
  readonly term: bigint;
  readonly resolve: () => void;
  readonly reject: (error: SwarmError) => void;
}

/** Appends a change to the log. Returns its position, or undefined if it is refused. */
export type ProposeChange = (change: ConfChange) => { readonly index: bigint; readonly term: bigint } | undefined;

/** Makes membership changes one at a time. Each begins when the previous one is applied. */
export class ConfigurationChanges {
  readonly #propose: ProposeChange;
  #proposed: Proposed | undefined;
  #last: Promise<unknown> = Promise.resolve();
  #waiting = 0;
  #nextProposal = Promise.withResolvers<void>();

  constructor(propose: ProposeChange) {
    this.#propose = propose;
  }

  /** Whether a change waits, or is in the log and not applied yet. Its caller may have given up. */
  get areUnderWay(): boolean {
    return this.#waiting > 0 || this.#proposed !== undefined;
  }

  /** Runs `work` when no other change is in progress. */
  async inTurn<T>(work: () => Promise<T>, signal: AbortSignal): Promise<T> {
    if (this.#waiting >= WAITING_MAX) {
      const text = `${this.#waiting} changes of the membership wait already: try again later`;
      throw new SwarmError(Code.RESOURCE_EXHAUSTED, text);
    }
    this.#waiting++;
    const before = this.#last;
    const { promise: done, resolve: release } = Promise.withResolvers<void>();
    this.#last = before.then(() => done);
    try {
      await orAborted(before, signal);
      return await work();
    } finally {
      this.#waiting--;
      release();
    }
  }

  /** Proposes a change. Call it within {@link inTurn}. Resolves when the change is applied here. */
  async make(change: ConfChange, signal: AbortSignal): Promise<void> {
    const place = this.#propose(change);
    if (place === undefined) throw lostLeadership(Code.FAILED_PRECONDITION);
    const { promise, resolve, reject } = Promise.withResolvers<void>();
    this.#proposed = { ...place, resolve, reject };
    this.#nextProposal.resolve();
    this.#nextProposal = Promise.withResolvers();
    await orAborted(promise, signal);
  }

  /** Resolves when the next change is proposed. */
  nextProposal(): Promise<void> {
    return this.#nextProposal.promise;
  }

  /** Settles the proposed change once its entry has been applied. */
  applied({ Index, Term }: Entry, applied: Applied): void {
    const proposed = this.#proposed;
    if (proposed === undefined || Index < proposed.index) return;
    this.#proposed = undefined;
    if (Index !== proposed.index || Term !== proposed.term) {
      proposed.reject(lostLeadership(Code.FAILED_PRECONDITION));
    } else if (applied.kind === 'change') {
      proposed.resolve();
    } else {
      const why = applied.kind === 'refused' ? applied.reason : 'another change was in progress';
      proposed.reject(new SwarmError(Code.FAILED_PRECONDITION, `the membership was not changed: ${why}`));
    }
  }

  /** Rejects the proposed change if its position is after `index`. */
  loseAfter(index: bigint, error: SwarmError): void {
    if (this.#proposed === undefined || this.#proposed.index <= index) return;
    this.#proposed.reject(error);
    this.#proposed = undefined;
  }
}
