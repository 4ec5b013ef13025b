import { partsOf, type ContainerRecord } from '../../model/index.js';
import { originOf } from '../rescheduling/origin.js';

/** Length of the short ids that clients show. */
const SHORT_ID_CHARS = 12;

const NONE: readonly ContainerRecord[] = [];

/** The keys by which containers can be looked up. */
type Kind = 'short id' | 'swarm id' | 'name' | 'replaces';

/**
 * Indexes the containers of one engine by everything that a client may call them. It follows the engine's view and
 * processes only the differences, so that one change among thousands of containers is cheap.
 */
export class ContainerIndex {
  #seen: ReadonlyMap<string, ContainerRecord> = new Map();
  readonly #found: Readonly<Record<Kind, Map<string, readonly ContainerRecord[]>>> = {
    'short id': new Map(),
    'swarm id': new Map(),
    name: new Map(),
    replaces: new Map(),
  };

  /** Updates the index to the current view. */
  follow(containers: ReadonlyMap<string, ContainerRecord>): this {
    if (containers === this.#seen) return this;
    const [oldBase, oldAdded] = partsOf(this.#seen);
    const [base, added] = partsOf(containers);
    if (base === oldBase) this.#change(oldAdded, added);
    else this.#change(this.#seen, containers);
    this.#seen = containers;
    return this;
  }

  #change(seen: ReadonlyMap<string, ContainerRecord>, now: ReadonlyMap<string, ContainerRecord>): void {
    let kept = 0;
    for (const [id, record] of now) {
      const before = seen.get(id);
      if (before !== undefined) kept++;
      if (before === record) continue;
      if (before !== undefined) this.#forget(before);
      for (const [kind, key] of keysOf(record)) {
        this.#found[kind].set(key, [...(this.#found[kind].get(key) ?? []), record]);
      }
    }
    if (kept === seen.size) return;
    for (const [id, record] of seen) if (!now.has(id)) this.#forget(record);
  }

  /** By the full id or its first 12 characters. */
  byId(text: string): readonly ContainerRecord[] {
    const whole = this.#seen.get(text);
    return whole === undefined ? this.#get('short id', text) : [whole];
  }

  /** By the full swarm id or its first 12 characters. */
  bySwarmId(text: string): readonly ContainerRecord[] {
    return this.#get('swarm id', text);
  }

  /** By one of its names, with the leading slash. */
  byName(name: string): readonly ContainerRecord[] {
    return this.#get('name', name);
  }

  /** Containers that were started to replace this one. */
  successorsOf({ id, swarmId }: ContainerRecord): readonly ContainerRecord[] {
    if (this.#found.replaces.size === 0) return NONE;
    return this.#get('replaces', id).filter((successor) => successor.swarmId === swarmId);
  }

  /** By a prefix of the id or swarm id. Scans all containers. */
  byPrefix(text: string): readonly ContainerRecord[] {
    const found: ContainerRecord[] = [];
    for (const record of this.#seen.values()) {
      if (record.id.startsWith(text) || record.swarmId.startsWith(text)) found.push(record);
    }
    return found;
  }

  #get(kind: Kind, key: string): readonly ContainerRecord[] {
    return this.#found[kind].get(key) ?? NONE;
  }

  #forget(record: ContainerRecord): void {
    for (const [kind, key] of keysOf(record)) {
      const left = this.#get(kind, key).filter((other) => other !== record);
      if (left.length === 0) this.#found[kind].delete(key);
      else this.#found[kind].set(key, left);
    }
  }
}

function* keysOf(record: ContainerRecord): Generator<readonly [Kind, string], void, undefined> {
  const { id, swarmId, names } = record;
  yield ['short id', id.slice(0, SHORT_ID_CHARS)];
  if (swarmId !== '') {
    yield ['swarm id', swarmId];
    if (swarmId.length > SHORT_ID_CHARS) yield ['swarm id', swarmId.slice(0, SHORT_ID_CHARS)];
  }
  for (const name of new Set(names)) yield ['name', name];
  for (const replaced of originOf(record)?.replaces ?? []) yield ['replaces', replaced];
}
