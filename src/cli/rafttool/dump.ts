import {
  ClusterSchema,
  ClusterSnapshotSchema,
  ConfigSchema,
  ExtensionSchema,
  NetworkSchema,
  NodeSchema,
  raftpb,
  ResourceSchema,
  SecretSchema,
  ServiceSchema,
  StoreActionSchema,
  StoreSnapshotSchema,
  TaskSchema,
  VolumeSchema,
} from '../../api/index.js';
import type { Clock } from '../../base/index.js';
import type { MemberState } from '../../consensus/member/index.js';
import { asV2, confChangeOf, isConfChangeEntry, type Entry } from '../../raft/index.js';
import { by, MemoryStore, StoreDecoder, type TableName } from '../../store/index.js';
import { messageJson } from '../swarmctl/render/json.js';

const SCHEMAS = {
  cluster: ClusterSchema,
  config: ConfigSchema,
  extension: ExtensionSchema,
  network: NetworkSchema,
  node: NodeSchema,
  resource: ResourceSchema,
  secret: SecretSchema,
  service: ServiceSchema,
  task: TaskSchema,
  volume: VolumeSchema,
} as const satisfies Readonly<Record<TableName, unknown>>;

/** Kinds of objects that can be printed. */
export const KINDS = Object.keys(SCHEMAS) as readonly TableName[];

/** The log entries to print. Default: all. */
export interface Range {
  readonly start?: bigint;
  readonly end?: bigint;
}

/** The objects to print. Default: all of a kind. */
export interface Selection {
  readonly id?: string;
  readonly name?: string;
}

/** The log entries as JSON values, with the changes they make. Omits keys and secrets. */
export function* logJson({ entries }: MemberState, { start, end }: Range): Generator<unknown, void, undefined> {
  const decoder = new StoreDecoder();
  for (const entry of entries) {
    if (start !== undefined && entry.Index < start) continue;
    if (end !== undefined && entry.Index > end) return;
    yield { index: Number(entry.Index), term: Number(entry.Term), ...contentsJson(entry, decoder) };
  }
}

function contentsJson(entry: Entry, decoder: StoreDecoder): object {
  if (!isConfChangeEntry(entry)) {
    const actions = entry.Data.length === 0 ? [] : decoder.request(entry.Data).action;
    return { actions: actions.map((action) => messageJson(StoreActionSchema, action)) };
  }
  const change = confChangeOf(entry);
  if (change === undefined) return { members: 'cannot be read' };
  const members = asV2(change).changes.map(({ type, nodeId }) => ({
    change: raftpb.ConfChangeType[type],
    raftId: nodeId.toString(),
  }));
  return { members };
}

/** The newest snapshot as a JSON value; undefined if there is none yet. */
export function snapshotJson({ snapshot }: MemberState): unknown {
  if (snapshot === undefined) return undefined;
  return {
    metadata: messageJson(raftpb.SnapshotMetadataSchema, snapshot.metadata),
    membership: messageJson(ClusterSnapshotSchema, snapshot.membership),
    store: messageJson(StoreSnapshotSchema, snapshot.store),
  };
}

/** The objects as of the last entry that this member knew to be committed. */
export function committedStore({ snapshot, entries, hardState }: MemberState, clock: Clock): MemoryStore {
  const store = new MemoryStore({}, { clock });
  if (snapshot !== undefined) store.restore(snapshot.store, snapshot.metadata.index);
  const decoder = new StoreDecoder();
  for (const entry of entries) {
    const isNew = snapshot === undefined || entry.Index > snapshot.metadata.index;
    if (!isNew || entry.Index > hardState.commit || isConfChangeEntry(entry) || entry.Data.length === 0) continue;
    store.applyActions(decoder.request(entry.Data).action, entry.Index);
  }
  return store;
}

export function objectsJson(
  state: MemberState,
  kind: TableName,
  { id, name }: Selection,
  clock: Clock,
): readonly unknown[] {
  const selected = name === undefined ? by.all() : by.name(name);
  return committedStore(state, clock)
    .view((tx) => tx.find(kind, selected))
    .filter((object) => id === undefined || object.id === id)
    .map((object) => messageJson(SCHEMAS[kind], object));
}

/** Hides the data of configs and the environment of tasks. */
export function redacted(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(redacted);
  if (typeof value !== 'object' || value === null) return value;
  return Object.fromEntries(
    Object.entries(value).map(([key, item]) => [key, ['data', 'env'].includes(key) ? 'REDACTED' : redacted(item)]),
  );
}
