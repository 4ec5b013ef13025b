import type { EncryptionKey } from '../api/index.js';
import { errorText, runTogether, sleep, type Clock, type Component, type Logger, type Random } from '../base/index.js';
import { Background } from './background.js';
import { keysInUse } from './bootstrap-keys.js';
import { Broadcasts } from './broadcasts.js';
import { Budget } from './budget.js';
import { Confirmer } from './confirmer.js';
import { Exchanges } from './exchanges.js';
import { KeyForwarder } from './key-forwarder.js';
import { Keyring, type GossipCipher } from './keyring.js';
import { hasAdditions, memberAddress, Members, nodeIdOf, ownMeta, type GossipMember } from './members.js';
import { addressBytes } from './messages.js';
import { GOSSIP_PORT } from './port.js';
import { Prober } from './prober.js';
import { Receiver } from './receiver.js';
import { Rest } from './rest.js';
import { Seeker } from './seeker.js';
import { Silence } from './silence.js';
import { loadMember, saveMember, SNAPSHOT_FORMAT, type GossipSnapshot } from './snapshot.js';
import { Syncer } from './syncer.js';
import type { TableEntry } from './table-messages.js';
import { Tables } from './tables.js';
import { Teller } from './teller.js';
import type { GossipReceiver, GossipTransport, PeerAddress } from './transport.js';

/** How long the entries of a member's earlier run stay, so that the new run can write them again without a gap. */
const REPLACED_KEPT_MS = 2_000;
/** After a stall of this length, the others may have declared this node dead. */
const STALL_MS = 3_000;
/** At this slowdown, sockets may have overflowed. */
const LOSSY_SLOWDOWN = 4;

/**
 * Protocol versions that current members announce: minimum, maximum, current; then zeros for the application. Source:
 * memberlist.
 */
const VERSIONS = Uint8Array.of(1, 5, 2, 0, 0, 0);

export interface GossipOptions {
  /** IP address at which the other members reach this one. */
  readonly address: string;
  /** The other members learn it. */
  readonly nodeId?: string;
  /** Default 7946. */
  readonly port?: number;
  /** Continues as the member that made this snapshot. One of another format or address only counts as `isRestart`. */
  readonly resume?: GossipSnapshot | undefined;
  /** An earlier run at this address may have known other members, so {@link Gossip.isSynced} waits for their pings. */
  readonly isRestart?: boolean;
}

/** A node that takes part in a network. */
export interface Participant {
  readonly name: string;
  /** Its IP address. */
  readonly host: string;
}

export interface KnownMember extends Participant {
  /** Empty if it tells none. */
  readonly nodeId: string;
}

export interface GossipDeps {
  readonly transport: GossipTransport;
  readonly cipher: GossipCipher;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
  /**
   * Called when a network's entries, its silent nodes or {@link Gossip.isSynced} have changed. `isAddition`: another node
   * has written under a new key, so all that was known before still holds.
   */
  readonly onChanged: (networkId: string, isAddition?: boolean) => void;
  /** Resolves when this node acts on the current entries of a network. */
  readonly applied: (networkId: string, signal: AbortSignal) => Promise<void>;
  /** Receives what another member passes on with {@link Gossip.forwardKeys}. */
  readonly onSealedKeys?: (sealed: Uint8Array) => void;
}

/**
 * Takes part in the gossip by which the nodes of a swarm share the endpoints of their networks: HashiCorp's memberlist
 * with Docker's networkdb on top, compatible with stock engines.
 */
export class Gossip implements Component, GossipReceiver {
  /** New in each run that resumes no snapshot, so that messages of an earlier run no longer count. */
  readonly name: string;
  readonly #self: PeerAddress;
  readonly #deps: GossipDeps & { readonly budget: Budget; readonly rest: Rest };
  readonly #keyring: Keyring;
  readonly #members: Members;
  readonly #prober: Prober;
  readonly #tables: Tables;
  readonly #exchanges: Exchanges;
  readonly #seeker: Seeker;
  readonly #teller: Teller;
  readonly #silence: Silence;
  readonly #syncer: Syncer;
  readonly #confirmer: Confirmer;
  readonly #receiver: Receiver;
  readonly #forwarder: KeyForwarder;
  readonly #background: Background;
  /** Earlier runs of other members whose entries are still kept, by name. */
  readonly #replaced = new Map<string, { readonly untilMs: number; readonly successors: readonly GossipMember[] }>();

  constructor(options: GossipOptions, deps: GossipDeps) {
    const { address: host, nodeId = '', port = GOSSIP_PORT, resume, isRestart = false } = options;
    const { clock, random, onChanged } = deps;
    const log = deps.log.child({ module: 'gossip' });
    this.#deps = { ...deps, log, budget: new Budget(clock), rest: new Rest(clock) };
    const saved =
      resume?.format === SNAPSHOT_FORMAT && resume.host === host && resume.port === port ? resume : undefined;
    const name = saved?.name ?? Buffer.from(random.bytes(6)).toString('hex');
    this.name = name;
    this.#self = { host, port };
    this.#keyring = new Keyring(deps.cipher, random);
    this.#background = new Background(this.#deps.log);
    const memberNews = new Broadcasts();
    this.#members = this.#newMembers(ownMeta(nodeId), memberNews, saved);
    this.#tables = new Tables(name, {
      nowMs: () => clock.nowMs(),
      monotonicMs: () => clock.monotonicMs(),
      isMember: (node) => this.#members.other(node) !== undefined,
      onParticipants: () => this.#syncer.wakeUp.notify(),
      onChanged,
    });
    const known = { ...this.#deps, keyring: this.#keyring, members: this.#members, tables: this.#tables };
    this.#teller = new Teller({ ...known, memberNews, deliver: (to, payload) => this.#syncer.deliver(to, payload) });
    this.#exchanges = new Exchanges(name, {
      ...known,
      onMerged: () => this.#wake(),
      onNews: (payload) => this.#receiver.onNews(payload),
    });
    this.#prober = this.#newProber();
    const ways = { teller: this.#teller, exchanges: this.#exchanges, prober: this.#prober };
    const base = { ...known, ...ways, background: this.#background };
    const seeking = { host, port, isRestart: isRestart || resume !== saved };
    this.#seeker = new Seeker(seeking, { ...base, onProgress: () => this.#wake() });
    this.#silence = new Silence(saved?.silent ?? [], {
      ...base,
      onChanged: (node) => this.#onSilence(node),
      onBack: (node) => this.#onBack(node),
    });
    this.#syncer = new Syncer(saved?.synced ?? [], {
      ...base,
      isSilent: (node) => this.isSilent(node),
      hasSearched: () => (saved?.synced.length ?? 0) > 0 || this.#seeker.hasSearched,
      onSynced: onChanged,
    });
    const parts = { ...base, seeker: this.#seeker, silence: this.#silence, syncer: this.#syncer };
    this.#confirmer = new Confirmer(parts);
    this.#receiver = new Receiver({ ...parts, confirmer: this.#confirmer });
    this.#forwarder = new KeyForwarder(base);
    if (saved !== undefined) this.#restore(saved);
  }

  /** For the option `resume` of another process. Call it after {@link run} has ended. */
  snapshot(): GossipSnapshot {
    return {
      format: SNAPSHOT_FORMAT,
      name: this.name,
      ...this.#self,
      incarnation: this.#members.me.incarnation,
      members: this.#members.others().map(saveMember),
      silent: [...this.#silence.silent],
      lost: this.#seeker.lost(),
      synced: [...this.#syncer.synced],
      replaced: [...this.#replaced.keys()],
      tables: this.#tables.save(),
    };
  }

  /** The networks that this node has joined. */
  networks(): readonly string[] {
    return this.#tables.attachments.networks();
  }

  /** Whether a node has not answered for about 1.5 s, or another run has its address. Its entries stay for a while. */
  isSilent(node: string): boolean {
    return this.#silence.silent.has(node) || this.#replaced.has(node);
  }

  /** Whether the entries of the other participants have arrived since the join, or asking for them has failed. */
  isSynced(networkId: string): boolean {
    return this.#syncer.synced.has(networkId);
  }

  /**
   * Sends this node's entries of a network to the participants that are not silent, and waits until they act on them.
   * Resolves to false if one cannot confirm that (a stock engine), if this node is not in the network, or if the
   * gossip ends. Rejects when the signal aborts.
   */
  confirm(networkId: string, signal: AbortSignal): Promise<boolean> {
    return this.#confirmer.confirm(networkId, signal);
  }

  /** If a partition has just healed, waits for the entries of its other side. */
  catchUp(signal: AbortSignal): Promise<void> {
    this.#silence.hurry();
    return this.#seeker.catchUp(this.#silence.silent.size > 0, signal);
  }

  /** Names of the other members that are alive or suspect. */
  get peers(): readonly string[] {
    return this.#members.others().map(({ name }) => name);
  }

  /** The same with their addresses and nodes. */
  members(): readonly KnownMember[] {
    return this.#members
      .others()
      .map((one) => ({ name: one.name, host: memberAddress(one).host, nodeId: nodeIdOf(one) }));
  }

  /** The nodes in a network, this one included. Empty unless this node has joined the network. */
  participants(networkId: string): readonly Participant[] {
    if (!this.#tables.attachments.networks().includes(networkId)) return [];
    const others = this.#tables.attachments.participants(networkId).flatMap((name) => {
      const member = this.#members.other(name);
      return member === undefined ? [] : [{ name, host: memberAddress(member).host }];
    });
    return [{ name: this.name, host: this.#self.host }, ...others];
  }

  /** Takes the cluster's keys, and ignores those of other subsystems. */
  setKeys(keys: readonly EncryptionKey[]): void {
    this.#keyring.use(keysInUse(keys, 'networking:gossip').map(({ key }) => key));
    this.#seeker.hurry();
  }

  /** Keeps sending each of these nodes the keys that the leader has sealed for it. */
  forwardKeys(byNodeId: ReadonlyMap<string, Uint8Array>): void {
    this.#forwarder.set(byNodeId);
  }

  /** Takes the addresses of the managers, through which this node finds the other members. */
  setSeeds(hosts: readonly string[]): void {
    this.#seeker.setSeeds(hosts);
  }

  /** Joins a network, and so receives its entries. */
  join(networkId: string): void {
    this.#tables.join(networkId);
    this.#wake();
  }

  /** Leaves a network. The other nodes then drop this node's entries. */
  leave(networkId: string): void {
    this.#tables.leave(networkId);
    this.#syncer.forgetNetwork(networkId);
    this.#confirmer.forgetNetwork(networkId);
    this.#teller.wakeUp.notify();
  }

  /** Writes an entry of this node. The node must have joined the network. */
  put(networkId: string, table: string, key: string, value: Uint8Array): void {
    this.#tables.put(networkId, table, key, value);
    this.#teller.wakeUp.notify();
  }

  remove(networkId: string, table: string, key: string): void {
    this.#tables.remove(networkId, table, key);
    this.#teller.wakeUp.notify();
  }

  /** Entries of a table by key, this node's included. */
  entries(networkId: string, table: string): ReadonlyMap<string, TableEntry> {
    return this.#tables.entries(networkId, table);
  }

  /** Tells some other members that this node leaves permanently. Do not call it for a mere stop. */
  depart(): void {
    this.#teller.depart();
  }

  /** Runs until the signal aborts. Rejects when the port cannot be opened. */
  async run(signal: AbortSignal): Promise<void> {
    try {
      await runTogether(signal, [
        (inner) => this.#background.run(inner),
        (inner) => this.#deps.transport.serve(this, inner),
        (inner) => this.#watch(inner),
        (inner) => this.#teller.run(inner),
        (inner) => this.#prober.run(inner),
        (inner) => this.#seeker.run(inner),
        (inner) => this.#syncer.run(inner),
        (inner) => this.#syncer.runAtRandom(inner),
        (inner) => this.#confirmer.run(inner),
        (inner) => this.#forwarder.run(inner),
      ]);
    } catch (error) {
      if (!signal.aborted) throw error;
    }
  }

  onDatagram(datagram: Uint8Array, from: PeerAddress): void {
    try {
      this.#receiver.onDatagram(this.#keyring.open(datagram), from);
    } catch (error) {
      this.#deps.log.debug({ addr: from.host, error: errorText(error) }, 'ignored a gossip datagram');
    }
  }

  async onFrame(frame: Uint8Array): Promise<Uint8Array | undefined> {
    return this.#exchanges.answer(frame);
  }

  #newMembers(meta: Uint8Array, broadcasts: Broadcasts, saved: GossipSnapshot | undefined): Members {
    const { clock, random } = this.#deps;
    const { host, port } = this.#self;
    // A higher incarnation refutes what was said about this node during a handover.
    const incarnation = (saved?.incarnation ?? 0) + 1;
    const me = { name: this.name, address: addressBytes(host), port, meta, versions: VERSIONS };
    return new Members({ ...me, incarnation }, saved?.members.map(loadMember) ?? [], {
      random,
      broadcasts,
      monotonicMs: () => clock.monotonicMs(),
      onJoined: (member) => this.#onJoined(member),
      onGone: (member) => this.#onGone(member),
      onRefuted: () => {
        // These may have dropped this node's entries, and would not ask for them.
        for (const member of this.#members.others()) if (!hasAdditions(member)) this.#syncer.refresh(member.name);
      },
    });
  }

  #newProber(): Prober {
    return new Prober({
      ...this.#deps,
      members: this.#members,
      origin: { ...this.#self, node: this.name },
      send: (to, message) => this.#teller.sendTo(to, message),
      contact: (to, node, timeoutMs, signal) => this.#exchanges.contact(to, node, timeoutMs, signal),
      hasJustAnswered: (name) => this.#silence.hasJustAnswered(name),
      onProbed: () => {
        this.#tables.expire();
        this.#teller.wakeUp.notify();
      },
    });
  }

  #restore({ tables, lost, replaced }: GossipSnapshot): void {
    this.#tables.restore(tables);
    for (const address of lost) this.#seeker.lose(address, address.leftMs);
    const untilMs = this.#deps.clock.monotonicMs() + REPLACED_KEPT_MS;
    for (const name of replaced) this.#replaced.set(name, { untilMs, successors: [] });
  }

  #wake(): void {
    this.#teller.wakeUp.notify();
    this.#syncer.wakeUp.notify();
  }

  #onBack(node: string): void {
    this.#seeker.noteReturn();
    this.#syncer.onGap(node);
  }

  #onSilence(node: string): void {
    this.#deps.log.debug({ peer: node }, this.isSilent(node) ? 'a gossip member is silent' : 'a gossip member answers');
    this.#syncer.wakeUp.notify();
    for (const id of this.networks()) if (this.#tables.attachments.takesPart(id, node)) this.#deps.onChanged(id);
  }

  #onJoined(member: GossipMember): void {
    const address = memberAddress(member);
    if (this.#replaced.has(member.name)) this.#forget(member.name);
    this.#syncer.onJoined(member);
    const rivals = this.#members.rivals(member);
    if (this.#seeker.giveUp(address) || rivals.length > 0) this.#syncer.refresh(member.name);
    // News may come in any order, so only an answer tells which run is the current one.
    if (rivals.length > 0) for (const one of [member, ...rivals]) this.#silence.checkAnew(one);
    this.#deps.log.debug({ peer: member.name, addr: address.host }, 'a gossip member joined');
  }

  #onGone(member: GossipMember): void {
    const { name, state } = member;
    this.#tables.attachments.forget(name);
    this.#syncer.forgetNode(name);
    this.#confirmer.forgetNode(name);
    const successors = this.#members.rivals(member);
    if (successors.length > 0) {
      this.#replaced.set(name, { untilMs: this.#deps.clock.monotonicMs() + REPLACED_KEPT_MS, successors });
      for (const id of this.networks()) this.#deps.onChanged(id);
    } else {
      this.#forget(name);
      if (state === 'dead') this.#seeker.lose(memberAddress(member));
    }
    this.#teller.wakeUp.notify();
    this.#deps.log.debug({ peer: name, state }, 'a gossip member left or failed');
  }

  #forget(name: string): void {
    const successors = this.#replaced.get(name)?.successors ?? [];
    this.#replaced.delete(name);
    // An entry with a later time may have hidden the successor's under the same key.
    if (this.#tables.forget(name)) for (const successor of successors) this.#syncer.refresh(successor.name);
    this.#silence.forget(name);
  }

  /** Watches the other members, and this node's own lateness. At the start and after a stall, catches up. */
  async #watch(signal: AbortSignal): Promise<never> {
    const { clock, budget } = this.#deps;
    for (const name of this.peers) {
      this.#silence.check(name);
      this.#syncer.refresh(name);
    }
    for (;;) {
      const lagMs = await this.#nextTick(signal);
      const nowMs = clock.monotonicMs();
      const hasStalled = budget.isCalm && lagMs > STALL_MS;
      budget.onTick(lagMs);
      this.#silence.tick();
      for (const name of hasStalled ? this.peers : []) this.#syncer.onGap(name);
      if (budget.slowdown >= LOSSY_SLOWDOWN) this.#syncer.repair();
      for (const [name, { untilMs }] of this.#replaced) if (untilMs <= nowMs) this.#forget(name);
    }
  }

  /** Waits for the next tick, with a rest before it if all is well. Returns how late it is. */
  async #nextTick(signal: AbortSignal): Promise<number> {
    const { clock, budget, rest } = this.#deps;
    for (;;) {
      const dueMs = clock.monotonicMs() + budget.tickMs;
      await sleep(clock, budget.tickMs, signal);
      const lagMs = clock.monotonicMs() - dueMs;
      const isIdle = rest.isQuiet && budget.staysCalm(lagMs) && this.#replaced.size === 0;
      if (!isIdle || !this.#silence.handOver()) return lagMs;
      const stallMs = await rest.take(STALL_MS, signal);
      if (stallMs > 0) return stallMs;
    }
  }
}
