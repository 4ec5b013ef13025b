import {
  encodedLength,
  ResourceSchema,
  ServiceSchema,
  StoreActionKind,
  WatchActionKind,
  type StoreAction,
  type WatchMessage,
} from '../../api/index.js';
import type { MessageInitShape } from '@bufbuild/protobuf';
import type { ObjectEvent } from '../../store/index.js';
import type { WatchMessageSchema } from '../../api/index.js';
import type { WatchedChange } from './selection.js';

/**
 * Maximum number of changes in a transaction, and so in a message. Only a snapshot that a follower installs has more.
 */
const EVENTS_MAX = 200;

const OF_EVENT = {
  create: WatchActionKind.WATCH_ACTION_CREATE,
  update: WatchActionKind.WATCH_ACTION_UPDATE,
  remove: WatchActionKind.WATCH_ACTION_REMOVE,
} as const;

const OF_LOG = new Map<StoreActionKind, WatchActionKind>([
  [StoreActionKind.STORE_ACTION_CREATE, WatchActionKind.WATCH_ACTION_CREATE],
  [StoreActionKind.STORE_ACTION_UPDATE, WatchActionKind.WATCH_ACTION_UPDATE],
  [StoreActionKind.STORE_ACTION_REMOVE, WatchActionKind.WATCH_ACTION_REMOVE],
]);

export function changeOf(event: ObjectEvent): WatchedChange {
  const { kind, table, object } = event;
  return { action: OF_EVENT[kind], table, object, ...(kind === 'update' ? { oldObject: event.oldObject } : {}) };
}

/** About how much memory a waiting event holds. The other kinds are small, or share their large parts, as tasks do. */
export function bytesOf({ table, object }: ObjectEvent): number {
  if (table === 'resource') return encodedLength(ResourceSchema, object);
  if (table === 'config' || table === 'secret') return object.spec?.data.length ?? 0;
  return table === 'service' ? encodedLength(ServiceSchema, object) : 0;
}

/** Converts the log's actions to changes. Omits actions without an object. */
export function loggedChanges(actions: readonly StoreAction[]): readonly WatchedChange[] {
  return actions.flatMap(({ action, target }) => {
    const kind = OF_LOG.get(action);
    if (target.case === undefined || kind === undefined) return [];
    return [{ action: kind, table: target.case, object: target.value }];
  });
}

/**
 * Messages for one transaction. Only the last one has a version, because a reader cannot resume in the middle of a
 * transaction.
 */
export function* messagesOf(
  changes: readonly WatchedChange[],
  version: bigint,
  includeOldObject: boolean,
): Generator<MessageInitShape<typeof WatchMessageSchema>, void, undefined> {
  for (let from = 0; from < changes.length; from += EVENTS_MAX) {
    const to = from + EVENTS_MAX;
    const events = changes.slice(from, to).map((change) => eventOf(change, includeOldObject));
    yield { events, ...(to >= changes.length ? { version: { index: version } } : {}) };
  }
}

type WatchObject = NonNullable<WatchMessage['events'][number]['object']>['Object'];

function eventOf({ action, table, object, oldObject }: WatchedChange, includeOldObject: boolean) {
  const wrapped = (value: unknown) => ({ Object: { case: table, value } as WatchObject });
  return {
    action,
    object: wrapped(object),
    ...(includeOldObject && oldObject !== undefined ? { oldObject: wrapped(oldObject) } : {}),
  };
}
