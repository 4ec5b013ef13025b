import { isDeepStrictEqual } from 'node:util';

import { cached, errorText, runTogether, sameBytes, sleep, WakeUp, type Component } from '../base/index.js';
import { fromBase64, Gossip } from '../gossip/index.js';
import type { GossipDeps, GossipSnapshot, GossipTransport, Participant, TableEntry } from '../gossip/index.js';
import { overruleAlike, removedMembers } from './leader-news.js';
import { EMPTY_SPEC, type NodeSpec, type RemovedNode } from './node-spec.js';
import { versionOf } from './plan.js';
import { ENDPOINTS, PEERS } from './records.js';
import { encryptionKeysOf } from './spec-changes.js';
import { viewOf, type NetworkView } from './view.js';
import type { Announcement } from './wanted-announcements.js';

/** Wait before the gossip is started again after a failure. It counts as fixed when it has run for as long. */
const RETRY_MS = 1_000;
/** The longest wait for the entries of the other nodes in a network. */
const SYNC_MAX_MS = 3_000;
/**
 * Every node runs commands for the news of every other. So in a large swarm, new endpoints gather while their network
 * rests: once the time of its last change for each so many hosts, within these limits. Other changes never wait.
 */
const HOSTS_PER_REST = 5;
const RESTS_MAX = 4;
const GATHER_MAX_MS = 4_000;

export interface GossipClientDeps extends Omit<GossipDeps, 'transport' | 'onChanged'> {
  /** A transport between nodes with addresses of this version. */
  readonly transport: (version: 4 | 6) => GossipTransport;
  /** Whether an earlier process has had networks on this machine. */
  readonly isRestart: boolean;
  readonly onChanged: () => void;
  /** The time until a network's place has rested for this multiple of the time that a change takes. */
  readonly restMs: (networkId: string, factor: number) => number;
}

export interface SavedGossip {
  readonly identity: string;
  readonly snapshot: GossipSnapshot;
}

/** Runs the gossip once the node's address and the keys are known, and starts over when the node changes. */
export class GossipClient implements Component {
  readonly views = new Map<string, NetworkView>();
  /** Why the gossip cannot run. */
  failure: string | undefined;
  #gossip: Gossip | undefined;
  #spec = EMPTY_SPEC;
  #resumed: SavedGossip | undefined;
  /** What this node has told, by network id and then by `table/key`. */
  readonly #told = new Map<string, ReadonlyMap<string, Announcement>>();
  /** Networks whose views are outdated. */
  readonly #changed = new Set<string>();
  /** Networks that wait for the other nodes' entries, with the end of the wait. */
  readonly #syncing = new Map<string, number>();
  /** Networks whose views lack only new endpoints, with the end of their gathering. */
  readonly #gathering = new Map<string, number>();
  readonly #replaced = new WakeUp();

  constructor(
    resumed: SavedGossip | undefined,
    private readonly deps: GossipClientDeps,
  ) {
    this.#resumed = resumed;
  }

  /** Read it after {@link run} has ended. */
  get saved(): SavedGossip | undefined {
    return this.#gossip && { identity: identityOf(this.#spec), snapshot: this.#gossip.snapshot() };
  }

  /** The removed nodes that still answer in the gossip. */
  get removedNodes(): readonly RemovedNode[] {
    return [...this.#removedMembers()].flatMap(([name, node]) => (this.#gossip?.isSilent(name) === true ? [] : node));
  }

  /** When {@link follow} must be called again. */
  get wakeAtMs(): number | undefined {
    const times = [...this.#syncing.values(), ...this.#gathering.values()];
    return times.length === 0 ? undefined : Math.min(...times);
  }

  /** Whether a network has new endpoints that its view does not show yet. */
  isGathering(networkId: string): boolean {
    return this.#gathering.has(networkId);
  }

  /** Takes the node, its keys, its managers and the leader's news from the spec, and brings the views up to date. */
  follow(spec: NodeSpec): void {
    const isNew = identityOf(spec) !== identityOf(this.#spec);
    const before = isNew ? EMPTY_SPEC : this.#spec;
    this.#spec = spec;
    if (isNew) this.#begin();
    if (!isDeepStrictEqual(spec.keys, before.keys)) this.#gossip?.setKeys(encryptionKeysOf(spec));
    if (!isDeepStrictEqual(spec.managers, before.managers)) this.#gossip?.setSeeds(spec.managers);
    if (spec.news !== before.news) this.#followNews(before);
    this.#updateViews();
  }

  /** Takes part in exactly these networks, with these entries. Returns whether that has changed a view. */
  announce(networks: ReadonlyMap<string, readonly Announcement[] | undefined>): boolean {
    const gossip = this.#gossip;
    if (gossip === undefined) return false;
    for (const id of this.#told.keys()) {
      if (networks.has(id)) continue;
      gossip.leave(id);
      for (const known of [this.#told, this.views, this.#syncing]) known.delete(id);
    }
    for (const [id, announcements] of networks) if (announcements !== undefined) this.#tell(gossip, id, announcements);
    return this.#updateViews();
  }

  /** Whether this node has announced an entry with this key. */
  hasTold(networkId: string, table: string, key: string): boolean {
    return this.#told.get(networkId)?.has(`${table}/${key}`) === true;
  }

  /** Resolves when the other nodes act on this node's entries. False if some of them cannot tell. */
  async confirm(networkId: string, signal: AbortSignal): Promise<boolean> {
    return this.#gossip?.confirm(networkId, signal) ?? true;
  }

  async catchUp(signal: AbortSignal): Promise<void> {
    await this.#gossip?.catchUp(signal);
  }

  /** Without those of removed nodes. */
  entries(networkId: string, table: string, removed = this.#removedMembers()): ReadonlyMap<string, TableEntry> {
    const entries = this.#gossip?.entries(networkId, table) ?? new Map<string, TableEntry>();
    return removed.size === 0 ? entries : new Map([...entries].filter(([, { node }]) => !removed.has(node)));
  }

  /** The nodes in a network, this one included. */
  participants(networkId: string): readonly Participant[] {
    return this.#gossip?.participants(networkId) ?? [];
  }

  /** Tells the other nodes that this one leaves permanently. */
  depart(): void {
    this.#gossip?.depart();
  }

  async run(signal: AbortSignal): Promise<never> {
    const { clock } = this.deps;
    for (;;) {
      const gossip = this.#gossip;
      const untilReplaced = async (inner: AbortSignal): Promise<void> => {
        while (this.#gossip === gossip) await this.#replaced.wait(inner);
      };
      const repaired = clock.setTimer(RETRY_MS, () => this.#setFailure(undefined));
      try {
        const parts = gossip === undefined ? [] : [(inner: AbortSignal) => gossip.run(inner)];
        await runTogether(signal, [untilReplaced, ...parts]).finally(() => repaired.cancel());
      } catch (error) {
        this.#setFailure(errorText(error));
        await sleep(clock, RETRY_MS, signal);
      }
    }
  }

  #followNews({ news: before }: NodeSpec): void {
    const { news } = this.#spec;
    if (!overruleAlike(news, before)) for (const id of this.#told.keys()) this.#changed.add(id);
    if (isDeepStrictEqual(news?.sealedKeys, before?.sealedKeys)) return;
    const sealedKeys = Object.entries(news?.sealedKeys ?? {});
    this.#gossip?.forwardKeys(new Map(sealedKeys.map(([nodeId, sealed]) => [nodeId, fromBase64(sealed)])));
  }

  #removedMembers(): ReadonlyMap<string, RemovedNode> {
    const { removedNodes = [] } = this.#spec.news ?? {};
    return removedMembers(removedNodes, removedNodes.length === 0 ? [] : (this.#gossip?.members() ?? []));
  }

  #setFailure(failure: string | undefined): void {
    if (failure === this.failure) return;
    this.failure = failure;
    this.deps.onChanged();
  }

  #begin(): void {
    const identity = identityOf(this.#spec);
    const resume = this.#resumed?.identity === identity ? { resume: this.#resumed.snapshot } : {};
    this.#gossip = undefined;
    this.#resumed = undefined;
    for (const known of [this.#told, this.views, this.#syncing]) known.clear();
    this.#replaced.notify();
    if (identity === '') return;
    const { gossipHost: address = '', id: nodeId = '' } = this.#spec.node ?? {};
    const onChanged = this.#onChanged.bind(this);
    const deps = { ...this.deps, transport: this.deps.transport(versionOf(address)), onChanged };
    const gossip = new Gossip({ address, nodeId, isRestart: this.deps.isRestart, ...resume }, deps);
    this.#gossip = gossip;
    for (const id of gossip.networks()) {
      this.#told.set(id, byPath(ownEntries(gossip, id)));
      this.#syncing.set(id, this.deps.clock.monotonicMs() + SYNC_MAX_MS);
      this.#changed.add(id);
    }
  }

  #onChanged(networkId: string, isAddition = false): void {
    const { clock, restMs, onChanged } = this.deps;
    if (isAddition && this.#gathering.has(networkId)) return;
    const rests = Math.min(Math.floor((this.#gossip?.peers.length ?? 0) / HOSTS_PER_REST), RESTS_MAX);
    const gatherMs = isAddition ? Math.min(restMs(networkId, rests), GATHER_MAX_MS) : 0;
    if (gatherMs > 0) this.#gathering.set(networkId, clock.monotonicMs() + gatherMs);
    else this.#changed.add(networkId);
    onChanged();
  }

  #tell(gossip: Gossip, networkId: string, announcements: readonly Announcement[]): void {
    const told = this.#told.get(networkId);
    const wanted = byPath(announcements);
    if (wanted === told) return;
    this.#told.set(networkId, wanted);
    if (told === undefined) {
      gossip.join(networkId);
      this.#syncing.set(networkId, this.deps.clock.monotonicMs() + SYNC_MAX_MS);
    }
    for (const [path, { table, key }] of told ?? []) if (!wanted.has(path)) gossip.remove(networkId, table, key);
    for (const [path, { table, key, value }] of wanted) {
      const known = told?.get(path)?.value;
      if (known === undefined || !sameBytes(known, value)) gossip.put(networkId, table, key, value);
    }
  }

  #updateViews(): boolean {
    const gossip = this.#gossip;
    const { node, networks, news } = this.#spec;
    for (const [id, untilMs] of this.#gathering) if (untilMs <= this.deps.clock.monotonicMs()) this.#changed.add(id);
    for (const id of this.#changed) this.#gathering.delete(id);
    if (gossip === undefined || node === undefined) return false;
    for (const [id, untilMs] of this.#syncing) {
      if (!gossip.isSynced(id) && this.deps.clock.monotonicMs() < untilMs) continue;
      this.#syncing.delete(id);
      this.#changed.add(id);
    }
    const plans = [...this.#changed].flatMap((id) => (this.#told.has(id) ? (networks[id]?.plan ?? []) : []));
    this.#changed.clear();
    if (plans.length === 0) return false;
    const removed = this.#removedMembers();
    for (const plan of plans) {
      const state = {
        peers: this.entries(plan.id, PEERS, removed),
        endpoints: this.entries(plan.id, ENDPOINTS, removed),
        endedTasks: news?.endedTasks ?? {},
        isSilent: (name: string) => gossip.isSilent(name),
        isSynced: !this.#syncing.has(plan.id),
      };
      this.views.set(plan.id, viewOf(plan, node.dataHost, state));
    }
    return true;
  }
}

/** What a running gossip cannot change. Empty if it cannot run yet. */
function identityOf({ node, keys }: NodeSpec): string {
  return node === undefined || keys.length === 0 ? '' : `${node.id} ${node.gossipHost} ${node.dataHost}`;
}

function ownEntries(gossip: Gossip, networkId: string): readonly Announcement[] {
  return [PEERS, ENDPOINTS].flatMap((table) =>
    [...gossip.entries(networkId, table)]
      .filter(([, { node }]) => node === gossip.name)
      .map(([key, { value }]) => ({ table, key, value })),
  );
}

const byPath = cached(
  (announcements: readonly Announcement[]): ReadonlyMap<string, Announcement> =>
    new Map(announcements.map((one) => [`${one.table}/${one.key}`, one])),
);
