import { createHash } from 'node:crypto';

import { create, fromBinary, toBinary, toJson, type DescMessage, type Message } from '@bufbuild/protobuf';

import { NodeRole, StoreActionSchema } from '../../../src/api/index.js';
import type { GroupStatus } from '../../../src/manager/index.js';
import { by, MemoryStore, TABLE_NAMES, type Store } from '../../../src/store/index.js';
import type { SimMachine } from '../../../src/sim/machine.js';

/** How long a dead member may still count as reachable: twice the election timeout. */
const UNNOTICED_MS = 4_000;

/** Rules that a group of managers must follow at all times. */
export class GroupRules {
  /** The leader's member id, by term. */
  readonly #leaders = new Map<bigint, bigint>();
  /** Digest of a store's content by version, and the manager where it was seen first. */
  readonly #digests = new Map<bigint, { readonly digest: string; readonly name: string }>();
  readonly #checked = new WeakMap<Store, bigint>();
  /** Members in the leader's last status. */
  #members: ReadonlySet<string> = new Set();
  #ledMs = 0;
  readonly #seenMs = new Map<string, number>();

  /** Resets the state for a new group, which may have lost changes of the old one. */
  beginAnew(): void {
    this.#members = new Set();
    this.#digests.clear();
  }

  /**
   * Checks a new leader. The removals in its log were decided by its predecessor, so what counts is which members were
   * up while that one was leading.
   * @throws Error that names the broken rule.
   */
  startsLeading(status: GroupStatus): void {
    this.#checkQuorum(status, this.#ledMs);
  }

  /** @throws Error that names the broken rule. */
  check(machines: Iterable<SimMachine>, leader: SimMachine | undefined, nowMs: number): void {
    const up = [...machines].filter(({ life }) => life !== undefined);
    for (const { nodeId } of up) this.#seenMs.set(nodeId, nowMs);
    for (const machine of up) {
      const group = machine.life?.node.group();
      const store = machine.life?.node.store();
      if (group === undefined || store === undefined) continue;
      const status = group.status();
      this.#checkLeader(machine, status);
      this.#checkContents(machine, store);
      if (status.isLeading) checkLeader(machine, status, store);
      if (machine !== leader || !status.isLeading) continue;
      this.#checkQuorum(status, nowMs);
      this.#ledMs = nowMs;
    }
  }

  #checkLeader({ name }: SimMachine, { role, term, memberId }: GroupStatus): void {
    if (role !== 'leader') return;
    const other = this.#leaders.get(term) ?? memberId;
    this.#leaders.set(term, memberId);
    if (other !== memberId) throw new Error(`${name}: members ${other} and ${memberId} both lead in term ${term}`);
  }

  #checkContents({ name }: SimMachine, store: Store): void {
    if (this.#checked.get(store) === store.version) return;
    this.#checked.set(store, store.version);
    const digest = digestOf(store);
    const known = this.#digests.get(store.version);
    if (known === undefined) this.#digests.set(store.version, { digest, name });
    else if (known.digest !== digest) {
      throw new Error(`the stores of ${known.name} and ${name} differ at version ${store.version}`);
    }
  }

  /** Members are removed one at a time, and only if the remaining ones still have a quorum. */
  #checkQuorum({ members }: GroupStatus, decidedMs: number): void {
    const now = new Set(members.map(({ nodeId }) => nodeId));
    const hasShrunk = [...this.#members].some((nodeId) => !now.has(nodeId));
    this.#members = now;
    if (!hasShrunk) return;
    const up = [...now].filter((nodeId) => decidedMs - (this.#seenMs.get(nodeId) ?? -Infinity) < UNNOTICED_MS);
    if (up.length <= now.size / 2) {
      throw new Error(`a member was removed although of the ${now.size} others only ${up.length} were there`);
    }
  }
}

/** A leader must be a member of the group and a manager. */
function checkLeader({ name }: SimMachine, { memberId, members, removed }: GroupStatus, store: Store): void {
  const self = members.find(({ raftId }) => raftId === memberId);
  if (self === undefined || removed.includes(memberId)) throw new Error(`${name} leads and is no member`);
  const node = store.view((tx) => tx.get('node', self.nodeId));
  if (node !== undefined && node.role === NodeRole.WORKER) throw new Error(`${name} leads and is a worker`);
}

/** A digest of a store's complete content. */
export function digestOf(store: Store): string {
  const hash = createHash('sha256');
  store.view((tx) => {
    for (const table of TABLE_NAMES) {
      const schema = StoreActionSchema.field[table].message as DescMessage;
      const texts = tx.find(table, by.all()).map((object) => textOf(schema, object, store instanceof MemoryStore));
      for (const text of texts.sort()) hash.update(text);
    }
  });
  return hash.digest('hex');
}

/** Cache of encoded objects. It is safe because objects never change. */
const TEXTS = new WeakMap<Message, string>();

function textOf(schema: DescMessage, object: Message, isPresent: boolean): string {
  const cached = TEXTS.get(object);
  if (cached !== undefined) return cached;
  // An earlier program lacks the lists that it does not know, and keeps such fields as bytes, at any depth.
  const isKnown = isPresent && object.$unknown === undefined;
  const known = isKnown ? object : fromBinary(schema, toBinary(schema, { ...create(schema), ...object }));
  const text = JSON.stringify(sorted(toJson(schema, known)));
  TEXTS.set(object, text);
  return text;
}

/** Sorts the keys of objects, because the order of map entries may differ. */
function sorted(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(sorted);
  if (typeof value !== 'object' || value === null) return value;
  const entries = Object.entries(value).toSorted(([a], [b]) => (a < b ? -1 : 1));
  return Object.fromEntries(entries.map(([key, inner]) => [key, sorted(inner)]));
}
