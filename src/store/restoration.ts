import type { StoreSnapshot } from '../api/index.js';
import { eventOf } from './change.js';
import { deepFreeze, sameMessage } from './freeze.js';
import { INDEXES, type TableIndexes } from './indexes.js';
import type { Sharing, Stored } from './sharing.js';
import type { ObjectEvent } from './store.js';
import { Table, type StoredObject } from './table.js';
import { SNAPSHOT_LISTS, TABLE_NAMES, type TableName } from './tables.js';

/** Objects processed between two pauses: a few hundred microseconds of work. */
const OBJECTS_PER_STEP = 16;

/** The content of a snapshot in new tables. */
export interface Restoration {
  /** Only the tables that differ from the current ones. */
  readonly tables: readonly Table<StoredObject>[];
  /** The differences: for each table the new and changed objects, then the removed ones. */
  readonly events: readonly ObjectEvent[];
}

/**
 * Builds new tables from a snapshot in small steps. The current tables stay as they are, and replacing them afterwards
 * takes no time. Nothing may be written until they are replaced.
 */
export function* restoration(
  present: ReadonlyMap<TableName, Table<StoredObject>>,
  snapshot: StoreSnapshot,
  sharing: Sharing,
): Generator<void, Restoration, undefined> {
  const tables: Table<StoredObject>[] = [];
  const events: ObjectEvent[] = [];
  // Sharing looks up a task's service in the same snapshot.
  const known = new Map<TableName, Table<StoredObject>>(present);
  for (const name of TABLE_NAMES) {
    const before = present.get(name) as Table<StoredObject>;
    const eventsBefore = events.length;
    const table = new Table(name, INDEXES[name] as TableIndexes<StoredObject>);
    yield* fill(table, { before, objects: snapshot[SNAPSHOT_LISTS[name]], sharing, known, events });
    yield* noteRemoved(table, before, events);
    if (events.length === eventsBefore) continue;
    known.set(name, table);
    tables.push(table);
  }
  return { tables, events };
}

interface Filling {
  readonly before: Table<StoredObject>;
  readonly objects: readonly StoredObject[];
  readonly sharing: Sharing;
  readonly known: Stored;
  readonly events: ObjectEvent[];
}

/** Unchanged objects are reused. */
function* fill(
  table: Table<StoredObject>,
  { before, objects, sharing, known, events }: Filling,
): Generator<void, void, undefined> {
  for (const [index, object] of objects.entries()) {
    const old = before.get(object.id);
    if (old !== undefined && sameMessage(old, object)) table.put(old);
    else {
      // A frozen object comes from another store, and shares its parts already.
      const shared = Object.isFrozen(object) ? object : deepFreeze(sharing.share(table.name, object, known));
      table.put(shared);
      events.push(eventOf({ table: table.name, id: object.id, old, new: shared }));
    }
    if (index % OBJECTS_PER_STEP === 0) yield;
  }
}

function* noteRemoved(
  table: Table<StoredObject>,
  before: Table<StoredObject>,
  events: ObjectEvent[],
): Generator<void, void, undefined> {
  let looked = 0;
  for (const old of before.values()) {
    if (table.get(old.id) === undefined) {
      events.push(eventOf({ table: table.name, id: old.id, old, new: undefined }));
    }
    if (looked++ % OBJECTS_PER_STEP === 0) yield;
  }
}
