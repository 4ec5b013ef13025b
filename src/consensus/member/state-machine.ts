import { type StoreAction, StoreActionKind, type StoreSnapshot } from '../../api/index.js';
import { Code, SwarmError, LONG_STEP, type Pace } from '../../base/index.js';
import {
  confChangeOf,
  EMPTY_CONF_STATE,
  isConfChangeEntry,
  type AnyConfChange,
  type ConfState,
  type Entry,
} from '../../raft/index.js';
import { MergedRequests, type ProposalOutcome, type ReplicatedStore, StoreDecoder } from '../../store/index.js';
import { fromWireConfState } from '../group/index.js';
import type { SnapshotContents } from '../log/index.js';
import { changeMembership, fromClusterSnapshot, type Membership, NO_MEMBERS } from './membership.js';

/** The applied state at one moment. */
export interface AppliedState {
  readonly index: bigint;
  readonly term: bigint;
  readonly confState: ConfState;
  readonly membership: Membership;
  readonly store: StoreSnapshot;
}

/** The effect of an entry on the membership. */
export type Applied =
  | { readonly kind: 'data' }
  /** The core must make the same change. */
  | { readonly kind: 'change'; readonly change: AnyConfChange }
  | { readonly kind: 'refused'; readonly reason: string };

const DATA: Applied = { kind: 'data' };

/** The result of all committed entries so far: the store and the membership. */
export class StateMachine {
  readonly #store: ReplicatedStore;
  readonly #decoder = new StoreDecoder();
  readonly #merged = new MergedRequests();
  /** Index of the last entry in {@link StateMachine.#merged}. */
  #mergedIndex: bigint | undefined;
  #membership: Membership = NO_MEMBERS;
  #applied = 0n;
  #term = 0n;
  /** The core's configuration after {@link applied}. The code that makes changes in the core must update it. */
  confState: ConfState = EMPTY_CONF_STATE;

  constructor(store: ReplicatedStore) {
    this.#store = store;
  }

  get membership(): Membership {
    return this.#membership;
  }

  /** Index of the last applied entry. */
  get applied(): bigint {
    return this.#applied;
  }

  /** Term of the last applied entry. */
  get term(): bigint {
    return this.#term;
  }

  /** Decodes the actions of a transaction. @throws SwarmError DataLoss when that is impossible. */
  decode({ Data, Index }: Pick<Entry, 'Data' | 'Index'>): readonly StoreAction[] {
    return decoding(Index, () => this.#decoder.request(Data).action);
  }

  /** Applies the next entry. `own` is set if this member proposed it: the store then already has its changes. */
  apply(entry: Entry, own?: ProposalOutcome): Applied {
    let applied = DATA;
    if (isConfChangeEntry(entry)) applied = this.#change(entry);
    else if (own !== undefined) own.committed(entry.Index);
    else if (entry.Data.length > 0) this.#store.applyActions(this.decode(entry), entry.Index);
    this.#applied = entry.Index;
    this.#term = entry.Term;
    return applied;
  }

  /**
   * Like {@link apply}, for many entries in a row. The store follows now and then, and in the end with {@link
   * completeReplay}; until then it shows an earlier state.
   */
  replay(entry: Entry): Applied {
    const isData = !isConfChangeEntry(entry) && entry.Data.length > 0;
    if (!isData) return this.apply(entry);
    if (!this.#merged.add(entry.Data, entry.Index)) {
      this.completeReplay();
      return this.apply({ ...entry, Data: entry.Data.slice() });
    }
    this.#applied = entry.Index;
    this.#term = entry.Term;
    this.#mergedIndex = entry.Index;
    if (this.#merged.isFull) this.completeReplay();
    return DATA;
  }

  /**
   * Like {@link replay}, for a log with hollow entries. An action may then meet any earlier state of its object, or
   * none, so it simply replaces that. The store is right again once all committed entries are replayed.
   */
  replayOverGaps(entry: Entry): Applied {
    if (isConfChangeEntry(entry)) return this.apply(entry);
    for (const { action, target } of this.decode({ ...entry, Data: entry.Data.slice() })) {
      const { case: table, value } = target;
      if (table === undefined) throw new SwarmError(Code.INVALID_ARGUMENT, 'unrecognized action type');
      const isNew = this.#store.view((tx) => tx.get(table, value.id)) === undefined;
      const object = action === StoreActionKind.STORE_ACTION_REMOVE ? undefined : value;
      this.#store.applyOutcomes([{ table, id: value.id, isNew, object }], entry.Index);
    }
    this.#applied = entry.Index;
    this.#term = entry.Term;
    return DATA;
  }

  /** Brings the store up to the last replayed entry. */
  completeReplay(): void {
    if (this.#mergedIndex === undefined) return;
    const outcomes = this.#merged.take().map(({ table, id, isNew, last, index }) => {
      // Copied, because objects keep the memory of their bytes, which neighbouring entries may share.
      const action = last && decoding(index, () => this.#decoder.action(last.slice()));
      return { table, id, isNew, object: action?.target.value };
    });
    this.#store.applyOutcomes(outcomes, this.#mergedIndex);
    this.#mergedIndex = undefined;
  }

  /** An empty change leaves a joint configuration. */
  #change(entry: Entry): Applied {
    const change = confChangeOf(entry);
    if (change === undefined) return { kind: 'refused', reason: 'it cannot be read' };
    const outcome = changeMembership(this.#membership, change);
    if ('refused' in outcome) return { kind: 'refused', reason: outcome.refused };
    this.#membership = outcome.after;
    return { kind: 'change', change };
  }

  /**
   * Prepares to replace everything with a snapshot, and yields regularly. The returned function replaces it at once.
   * Nothing may be applied until then.
   */
  async prepareRestore({ metadata, membership, store }: SnapshotContents, pace: Pace): Promise<() => void> {
    const steps = this.#store.restoring(store, metadata.index);
    let step = steps.next();
    for (; step.done !== true; step = steps.next()) if (pace.isDue(LONG_STEP)) await pace.rest();
    const putInPlace = step.value;
    return () => {
      putInPlace();
      this.confState = fromWireConfState(metadata.confState);
      this.#membership = fromClusterSnapshot(membership, this.confState.learners);
      this.#applied = metadata.index;
      this.#term = metadata.term;
    };
  }

  /** The current state, to be written or sent. Cheap: it shares the objects. */
  save(): AppliedState {
    return {
      index: this.#applied,
      term: this.#term,
      confState: this.confState,
      membership: this.#membership,
      store: this.#store.save(),
    };
  }
}

function decoding<T>(index: bigint, decode: () => T): T {
  try {
    return decode();
  } catch (error) {
    const text = `cannot decode entry ${index} of the log, which is undamaged: if a newer program wrote it, start that one`;
    throw new SwarmError(Code.DATA_LOSS, text, { cause: error });
  }
}
