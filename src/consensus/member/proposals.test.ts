import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { describe, expect, it } from 'vitest';

import { Code, SwarmError } from '../../base/index.js';
import type { ProposalOutcome } from '../../store/index.js';
import { PendingProposals } from './proposals.js';

setFlagsFromString('--expose-gc');
const collect = runInNewContext('gc') as () => void;

class RecordedOutcome implements ProposalOutcome {
  readonly lostWith: SwarmError[] = [];

  committed(): void {
    throw new Error('not asked here');
  }

  lost(error: SwarmError): void {
    this.lostWith.push(error);
  }
}

function push(pending: PendingProposals, index: bigint): WeakRef<RecordedOutcome> {
  const outcome = new RecordedOutcome();
  pending.push({ index, term: 1n, bytes: 10, outcome });
  return new WeakRef(outcome);
}

describe('pending proposals', () => {
  it('are found by the index and term of their entry', () => {
    const pending = new PendingProposals();
    push(pending, 5n);
    push(pending, 6n);
    expect(pending.take(5n, 2n)).toBeUndefined();
    expect(pending.take(6n, 1n)).toBeUndefined();
    expect(pending.take(5n, 1n)?.index).toBe(5n);
    expect(pending.take(6n, 1n)?.index).toBe(6n);
    expect(pending.length).toBe(0);
  });

  it('fail after a given index, while the others stay', () => {
    const pending = new PendingProposals();
    const outcomes = [5n, 6n, 7n].map((index) => push(pending, index));
    pending.take(5n, 1n);
    pending.loseAfter(6n, new SwarmError(Code.UNAVAILABLE, 'gone'));
    expect(pending.length).toBe(1);
    expect(outcomes.map((each) => each.deref()?.lostWith.length ?? 0)).toEqual([0, 0, 1]);
  });

  it('do not fail after they were taken', () => {
    const pending = new PendingProposals();
    const taken = push(pending, 5n);
    const proposal = pending.take(5n, 1n);
    pending.loseAfter(-1n, new SwarmError(Code.UNAVAILABLE, 'gone'));
    expect(proposal).toBeDefined();
    expect(taken.deref()?.lostWith).toEqual([]);
  });

  it('are released from memory after they were taken', async () => {
    const pending = new PendingProposals();
    const taken = push(pending, 5n);
    const waiting = push(pending, 6n);
    pending.take(5n, 1n);
    // Reading a weak reference keeps its target alive until the end of the current turn of the event loop.
    await new Promise((resolve) => {
      setImmediate(resolve);
    });
    collect();
    expect(taken.deref()).toBeUndefined();
    expect(waiting.deref()).toBeDefined();
  });
});
