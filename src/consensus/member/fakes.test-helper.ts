import { create, toBinary } from '@bufbuild/protobuf';
import {
  ConfigSchema,
  InternalRaftRequestSchema,
  type StoreAction,
  StoreActionKind,
  StoreActionSchema,
  type StoreSnapshot,
  StoreSnapshotSchema,
} from '../../api/index.js';
import type { Entry, HardState } from '../../raft/index.js';
import type { ObjectOutcome, Proposer, ReadTransaction, ReplicatedStore } from '../../store/index.js';

/** An entry of the log with a text as its data. */
export function entry(index: number, term: number, text: string): Entry {
  return { Index: BigInt(index), Term: BigInt(term), Type: 0, Data: new TextEncoder().encode(text) };
}

export function textOf({ Data }: { readonly Data: Uint8Array }): string {
  return new TextDecoder().decode(Data);
}

export function hardState(term: number, commit: number): HardState {
  return { term: BigInt(term), vote: 1n, commit: BigInt(commit) };
}

/** The encoded actions of a transaction that creates a config with this id. {@link FakeStore} forgets its data. */
export function creation(id: string, dataBytes = 0): Uint8Array {
  const spec = dataBytes === 0 ? {} : { spec: { data: new Uint8Array(dataBytes).fill(1) } };
  const action = create(StoreActionSchema, {
    action: StoreActionKind.STORE_ACTION_CREATE,
    target: { case: 'config', value: create(ConfigSchema, { id, ...spec }) },
  });
  return toBinary(InternalRaftRequestSchema, create(InternalRaftRequestSchema, { action: [action] }));
}

/** Proposes a creation. Resolves with its index; rejects when it is lost. */
export function proposeCreation(proposer: Proposer, store: FakeStore, id: string, dataBytes = 0): Promise<bigint> {
  return new Promise((resolve, reject) => {
    proposer.propose(creation(id, dataBytes), {
      committed: (index) => {
        store.ids.push(id);
        resolve(index);
      },
      lost: reject,
    });
  });
}

/** A store that only remembers which ids were created, in order. */
export class FakeStore implements ReplicatedStore {
  ids: string[] = [];
  version = 0n;

  applyActions(actions: readonly StoreAction[], index: bigint): void {
    for (const { target } of actions) this.ids.push(target.case === 'config' ? target.value.id : 'other');
    this.version = index;
  }

  applyOutcomes(outcomes: readonly ObjectOutcome[], index: bigint): void {
    for (const { table, id } of outcomes) this.ids.push(table === 'config' ? id : 'other');
    this.version = index;
  }

  save(): StoreSnapshot {
    return create(StoreSnapshotSchema, { configs: this.ids.map((id) => create(ConfigSchema, { id })) });
  }

  restore(snapshot: StoreSnapshot, index: bigint): void {
    this.ids = snapshot.configs.map((config) => config.id);
    this.version = index;
  }

  *restoring(snapshot: StoreSnapshot, index: bigint): Generator<void, () => void, undefined> {
    yield;
    return () => this.restore(snapshot, index);
  }

  view<T>(read: (tx: ReadTransaction) => T): T {
    return read({ get: () => undefined, find: () => [], count: () => 0, sum: () => 0 });
  }

  update(): Promise<never> {
    return unused();
  }

  batch(): Promise<never> {
    return unused();
  }

  watch(): never {
    throw new Error('not used here');
  }

  viewAndWatch(): never {
    throw new Error('not used here');
  }
}

function unused(): Promise<never> {
  return Promise.reject(new Error('not used here'));
}
