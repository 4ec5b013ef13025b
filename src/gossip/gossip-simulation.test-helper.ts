import { randomInt, within } from '../base/index.js';
import { SimProcessors } from '../sim/processors.js';
import {
  runSeed,
  tracingLogger,
  type Note,
  type SeedOptions,
} from '../../test/scenarios/harness/seed-run.test-helper.js';
import type { GossipSnapshot } from './snapshot.js';
import { gossipKey, hostOf, snapshotOf, startMember, TestHosts, type TestMember } from './world.test-helper.js';

const HAPPENINGS = 60;
/** The first hosts are managers, through which the others find each other. */
const MANAGERS = 3;
const NETWORKS = ['red', 'blue'];
const TABLE = 'endpoints';
/** Number of gossip keys that each member has. */
const KEYS = 3;
/** Maximum time until every member has new keys. */
const KEYS_LATE_MS_MAX = 3_000;
/** Maximum number of other threads on the members' two processors. */
const LOAD_MAX = 3_000;

/**
 * Maximum virtual time until all members agree after the last fault. Members exchange their states every 30 s on
 * average, each with a random one.
 */
const SETTLE_MS_MAX = 600_000;
/** Limits for single faults in a settled cluster, in virtual time. */
const SILENT_MS_MAX = 2_650;
const RECOVER_MS_MAX = 3_000;
const CONFIRM_MS_MAX = 2_000;

/** A host, with what its node has written. */
interface Home {
  readonly host: string;
  member: TestMember | undefined;
  /** What the next member on this host resumes. */
  resume?: GossipSnapshot | undefined;
  /** By network that the node has joined, then by key. */
  readonly written: Map<string, Map<string, string>>;
}

/**
 * Runs members that join networks and write entries, while datagrams are lost, hosts are cut off, processors are
 * overloaded, members stall, restart and hand over, and keys change. Then it ends all faults and waits until every
 * member knows the others and the entries of its networks. Last, it checks the time limits for single faults.
 * @throws an Error with the seed.
 */
export function runGossip(options: SeedOptions): Promise<{ readonly trace: readonly string[] }> {
  return runSeed(options, (note) => new GossipRun(options.seed, note).run());
}

class GossipRun {
  readonly #hosts: TestHosts;
  readonly #processors: SimProcessors;
  readonly #note: Note | undefined;
  readonly #homes: readonly Home[];
  readonly #values = new Set<string>();
  #newestKey = KEYS;
  #keysKnownMs = 0;
  #written = 0;
  /** Called at each change that a member reports. */
  #onChanged: ((home: Home) => void) | undefined;

  constructor(seed: number, note: Note | undefined) {
    this.#hosts = new TestHosts(seed);
    this.#hosts.log = tracingLogger(note, this.#hosts.clock);
    this.#processors = new SimProcessors(this.#hosts.clock);
    this.#processors.count = 2;
    this.#hosts.processors = this.#processors;
    this.#note = note;
    const count = MANAGERS + randomInt(this.#hosts.random, 6);
    this.#homes = Array.from({ length: count }, (_, at) => ({
      host: hostOf(at),
      member: undefined,
      written: new Map<string, Map<string, string>>(),
    }));
  }

  async run(): Promise<void> {
    for (const home of this.#homes) this.#start(home);
    await this.#pass(5_000);
    for (let count = 0; count < HAPPENINGS; count++) {
      await this.#happen();
      await this.#pass(randomInt(this.#hosts.random, this.#chance(0.1) ? 60_000 : 3_000));
    }
    await this.#settle(SETTLE_MS_MAX);
    await this.#pass(10_000);
    await this.#checkConfirmation(this.#pick(this.#homes));
    await this.#checkRestart(this.#pick(this.#homes));
    await this.#checkPartition();
    for (const home of this.#homes) await this.#stop(home);
  }

  async #checkConfirmation(home: Home): Promise<void> {
    const network = this.#pick(NETWORKS);
    this.#join(home, network);
    this.#setLoss(0.1);
    this.#remove(home, network);
    this.#write(home, network);
    let isConfirmed = false;
    const confirming = this.#confirm(home, network).then((result) => (isConfirmed = result));
    await this.#hosts.clock.runUntil(() => isConfirmed, CONFIRM_MS_MAX);
    await confirming;
    await this.#settle(0);
  }

  /** With a snapshot or without, no other member misses an entry for a moment. */
  async #checkRestart(home: Home): Promise<void> {
    const gaps: string[] = [];
    this.#onChanged = ({ host, member, written }) => {
      for (const network of host === home.host ? [] : written.keys()) {
        const keys = [...(home.written.get(network)?.keys() ?? [])];
        if (keys.some((key) => member?.gossip.entries(network, TABLE).has(key) === false)) gaps.push(host);
      }
    };
    await this.#stop(home, this.#chance(0.5));
    await this.#pass(randomInt(this.#hosts.random, 3_000));
    await this.#settle(RECOVER_MS_MAX);
    await this.#pass(5_000);
    this.#onChanged = undefined;
    if (gaps.length > 0) throw new Error(`${gaps.join()} missed entries while ${home.host} restarted`);
  }

  async #checkPartition(): Promise<void> {
    const { cut, random } = this.#hosts;
    this.#cut(this.#pick(this.#homes).host);
    await this.#pass(SILENT_MS_MAX);
    for (const { host, member } of this.#homes.filter((home) => !cut.has(home.host))) {
      const wrong = this.#homes.find(
        (other) => member?.gossip.isSilent(other.member?.gossip.name ?? '') !== cut.has(other.host),
      );
      if (wrong !== undefined) throw new Error(`${host} is wrong about the silence of ${wrong.host}`);
    }
    for (const { host } of this.#homes) if (this.#chance(0.3)) this.#cut(host);
    for (const home of this.#homes) {
      this.#remove(home, this.#pick(NETWORKS));
      this.#write(home, this.#pick(NETWORKS));
    }
    await this.#pass(2_000 + randomInt(random, this.#chance(0.5) ? 60_000 : 10_000));
    await this.#settle(RECOVER_MS_MAX);
  }

  #confirm({ member }: Home, network: string): Promise<boolean> {
    const confirm = async (signal: AbortSignal): Promise<boolean> =>
      (await member?.gossip.confirm(network, signal)) ?? false;
    return within(this.#hosts.clock, CONFIRM_MS_MAX, new AbortController().signal, confirm).catch(() => false);
  }

  #stall(host: string, ms: number): void {
    this.#trace(`${host} stalls for ${ms} ms`);
    this.#hosts.stall(host, ms);
  }

  async #happen(): Promise<void> {
    const { random } = this.#hosts;
    const home = this.#pick(this.#homes);
    const network = this.#pick(NETWORKS);
    const roll = random.float();
    if (home.member === undefined && roll < 0.6) this.#start(home);
    else if (roll < 0.2) this.#join(home, network);
    else if (roll < 0.47) this.#write(home, network);
    else if (roll < 0.52) void this.#confirm(home, network);
    else if (roll < 0.55) this.#stall(home.host, randomInt(random, 8_000));
    else if (roll < 0.58) this.#setLoad(this.#chance(0.5) ? 0 : randomInt(random, LOAD_MAX));
    else if (roll < 0.65) this.#remove(home, network);
    else if (roll < 0.7) this.#leave(home, network);
    else if (roll < 0.8) await this.#end(home);
    else if (roll < 0.85) this.#setLoss(random.float() * 0.3);
    else if (roll < 0.92) this.#cut(home.host);
    else if (roll < 0.96) this.#reconnect();
    else this.#changeKeys();
  }

  #start(home: Home): void {
    this.#trace(`${home.host} starts`);
    const managers = this.#homes.slice(0, MANAGERS).map(({ host }) => host);
    const alias = home.host.replace('10.0.', '10.1.');
    this.#hosts.aliases.set(alias, home.host);
    const seeds = managers.map((host) => (host === home.host ? alias : host));
    const settings = { resume: home.resume, isRestart: this.#chance(0.5), onChanged: () => this.#onChanged?.(home) };
    home.member = startMember(this.#hosts, home.host, seeds, settings);
    const { gossip } = home.member;
    gossip.setKeys(this.#keys());
    // Containers that went on running have the same endpoints as before.
    for (const [network, entries] of home.written) {
      gossip.join(network);
      for (const [key, value] of entries) gossip.put(network, TABLE, key, Buffer.from(value));
    }
  }

  async #stop(home: Home, isHandover = false): Promise<void> {
    const { member } = home;
    if (isHandover) this.#trace(`${home.host} hands over`);
    let hasStopped = member === undefined;
    const stopped = member?.stop().finally(() => (hasStopped = true));
    home.member = undefined;
    await this.#hosts.clock.advance(1);
    if (!hasStopped) throw new Error(`${home.host} does not stop at once`);
    await stopped;
    home.resume = isHandover && member !== undefined ? snapshotOf(member.gossip) : undefined;
  }

  /** Stops a member. Some leave permanently: they announce it, and their containers have ended. */
  async #end(home: Home): Promise<void> {
    if (home.member === undefined) return;
    const isDeparture = this.#chance(0.3);
    this.#trace(`${home.host} ${isDeparture ? 'leaves' : 'stops'}`);
    if (isDeparture) {
      home.member.gossip.depart();
      home.written.clear();
    }
    await this.#stop(home, !isDeparture && this.#chance(0.5));
  }

  #join({ host, member, written }: Home, network: string): void {
    if (member === undefined || written.has(network)) return;
    this.#trace(`${host} joins ${network}`);
    written.set(network, new Map());
    member.gossip.join(network);
  }

  #leave({ host, member, written }: Home, network: string): void {
    if (member === undefined || !written.delete(network)) return;
    this.#trace(`${host} leaves ${network}`);
    member.gossip.leave(network);
  }

  /** Writes a new entry, or changes one. */
  #write({ host, member, written }: Home, network: string): void {
    const entries = written.get(network);
    if (member === undefined || entries === undefined) return;
    const number = ++this.#written;
    const key = this.#chance(0.3) ? this.#pick([...entries.keys(), `endpoint-${number}`]) : `endpoint-${number}`;
    const value = `${host} ${number} ${'x'.repeat(randomInt(this.#hosts.random, this.#chance(0.1) ? 4_000 : 200))}`;
    this.#trace(`${host} writes ${key} in ${network}: ${number}`);
    entries.set(key, value);
    this.#values.add(`${key} ${value}`);
    member.gossip.put(network, TABLE, key, Buffer.from(value));
  }

  #remove({ host, member, written }: Home, network: string): void {
    const entries = written.get(network) ?? new Map<string, string>();
    if (member === undefined || entries.size === 0) return;
    const key = this.#pick([...entries.keys()]);
    this.#trace(`${host} removes ${key} in ${network}`);
    entries.delete(key);
    member.gossip.remove(network, TABLE, key);
  }

  #setLoss(share: number): void {
    this.#trace(`${(share * 100).toFixed(0)} % of the datagrams are lost`);
    this.#hosts.loss = share;
  }

  #setLoad(threads: number): void {
    this.#trace(`${threads} other threads are busy`);
    this.#processors.load = threads;
  }

  #cut(host: string): void {
    this.#trace(`${host} is cut off`);
    this.#hosts.cut.add(host);
  }

  #reconnect(): void {
    this.#trace('nobody is cut off');
    this.#hosts.cut.clear();
  }

  /** Replaces the oldest key. The members learn of it one after the other, and all before the next change. */
  #changeKeys(): void {
    const { clock, random } = this.#hosts;
    if (clock.monotonicMs() < this.#keysKnownMs) return;
    this.#keysKnownMs = clock.monotonicMs() + KEYS_LATE_MS_MAX;
    this.#newestKey++;
    this.#trace(`key ${this.#newestKey} is new`);
    const keys = this.#keys();
    for (const home of this.#homes) {
      const { member } = home;
      clock.setTimer(randomInt(random, KEYS_LATE_MS_MAX), () => {
        if (home.member === member) member?.gossip.setKeys(keys);
      });
    }
  }

  #keys(): ReturnType<typeof gossipKey>[] {
    return Array.from({ length: KEYS }, (_, at) => gossipKey(this.#newestKey - at));
  }

  async #pass(ms: number): Promise<void> {
    await this.#hosts.clock.advance(ms);
    for (const home of this.#homes) this.#check(home);
  }

  /** Checks that a member sees only what was written, and only in networks that it has joined. */
  #check({ host, member, written }: Home): void {
    for (const network of NETWORKS) {
      const seen = member?.gossip.entries(network, TABLE) ?? new Map<string, never>();
      if (seen.size > 0 && !written.has(network)) throw new Error(`${host} sees ${network} without being in it`);
      for (const [key, { value }] of seen) {
        const text = Buffer.from(value).toString();
        if (!this.#values.has(`${key} ${text}`)) throw new Error(`${host} sees ${key} with a wrong value: ${text}`);
      }
    }
  }

  async #settle(limitMs: number): Promise<void> {
    this.#reconnect();
    this.#setLoss(0);
    this.#setLoad(0);
    for (const home of this.#homes) if (home.member === undefined) this.#start(home);
    const untilMs = this.#hosts.clock.monotonicMs() + limitMs;
    for (;;) {
      await this.#pass(Math.min(limitMs, 1_000));
      const problems = this.#homes.flatMap((home) => this.#problemsOf(home));
      if (problems.length === 0) return;
      if (this.#hosts.clock.monotonicMs() < untilMs) continue;
      throw new Error(`not settled after ${limitMs} ms:\n${problems.join('\n')}`);
    }
  }

  /** What a member does not know yet, and outdated facts that it still holds. */
  #problemsOf({ host, member, written }: Home): readonly string[] {
    if (member === undefined) return [`${host} does not run`];
    const { gossip } = member;
    const problems: string[] = [];
    if (gossip.peers.length !== this.#homes.length - 1) problems.push(`${host} knows ${gossip.peers.length} others`);
    if (gossip.peers.some((name) => gossip.isSilent(name))) problems.push(`${host} holds a member for silent`);
    for (const network of written.keys()) {
      if (!gossip.isSynced(network)) problems.push(`${host} has not synced ${network}`);
      const inside = this.#homes.filter((home) => home.written.has(network));
      const hosts = gossip.participants(network).map((one) => one.host);
      if (hosts.toSorted().join() !== inside.map((home) => home.host).join()) {
        problems.push(`${host} sees ${hosts.toSorted().join()} in ${network}`);
      }
      const wanted = new Map(inside.flatMap((home) => [...(home.written.get(network) ?? [])]));
      const seen = gossip.entries(network, TABLE);
      for (const key of new Set([...wanted.keys(), ...seen.keys()])) {
        const value = seen.get(key)?.value;
        const text = value === undefined ? undefined : Buffer.from(value).toString();
        if (text !== wanted.get(key)) {
          problems.push(`${host} has ${text ?? 'nothing'} under ${key} in ${network}, not ${wanted.get(key)}`);
        }
      }
    }
    return problems;
  }

  #trace(text: string): void {
    this.#note?.(`${this.#hosts.clock.monotonicMs().toFixed(3)} ${text}`);
  }

  #chance(probability: number): boolean {
    return this.#hosts.random.float() < probability;
  }

  #pick<T>(choices: readonly T[]): T {
    return choices[randomInt(this.#hosts.random, choices.length)] as T;
  }
}
