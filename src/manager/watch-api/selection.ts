import { isInternalSecret, type WatchActionKind, type WatchRequest_WatchEntry } from '../../api/index.js';
import { invalid } from '../../base/index.js';
import { TABLE_NAMES, type TableName } from '../../store/index.js';
import { checksOf, type Check, type WatchedObject } from './filters.js';

/** Maximum number of entries in a request. Each is checked for every change of the cluster. */
const ENTRIES_MAX = 256;

/** Actions, as bits. */
const CREATE = 1;
const UPDATE = 2;
const REMOVE = 4;

/** One change of one object, whether from an event or from the log. */
export interface WatchedChange {
  readonly action: WatchActionKind;
  readonly table: TableName;
  /** The object after the change, or the last version of a removed one. */
  readonly object: WatchedObject;
  /** Set only for updates that come from events. */
  readonly oldObject?: WatchedObject;
}

/** Which changes are watched. */
export interface Selection {
  readonly tables: readonly TableName[];
  matches(change: Omit<WatchedChange, 'oldObject'>): boolean;
}

interface Entry {
  readonly actions: number;
  readonly checks: readonly Check[];
}

/**
 * Selects changes that match any of the entries. Without entries it selects none, as in SwarmKit.
 * @throws SwarmError InvalidArgument when an entry has no kind or no action, or a filter that its kind lacks.
 */
export function selectionOf(entries: readonly WatchRequest_WatchEntry[]): Selection {
  if (entries.length > ENTRIES_MAX) throw invalid(`entries: at most ${ENTRIES_MAX} are allowed, not ${entries.length}`);
  const byTable = new Map<TableName, Entry[]>();
  for (const { kind, action, filters } of entries) {
    if (kind === '') throw invalid('no kind of object specified');
    const table = tableOf(kind);
    const ofKind: readonly Check[] =
      table === kind ? [] : [(object) => object.$typeName === 'docker.swarmkit.v1.Resource' && object.kind === kind];
    const checks = [...ofKind, ...checksOf(table, filters)];
    if ((action & (CREATE | UPDATE | REMOVE)) === 0) throw invalid('unrecognized action');
    const others = byTable.get(table);
    if (others === undefined) byTable.set(table, [{ actions: action, checks }]);
    else others.push({ actions: action, checks });
  }
  return {
    tables: [...byTable.keys()],
    matches: ({ action, table, object }) =>
      !isInternalSecret(object) &&
      byTable
        .get(table)
        ?.some(({ actions, checks }) => (actions & action) !== 0 && checks.every((check) => check(object))) === true,
  };
}

/**
 * A kind that is not a table means resources of that kind. `resource` means all of them; no extension can have that
 * name.
 */
function tableOf(kind: string): TableName {
  return TABLE_NAMES.find((table) => table === kind) ?? 'resource';
}
