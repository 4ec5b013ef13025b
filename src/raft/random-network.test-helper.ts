import { equal } from 'node:assert/strict';

import { SeededRandom } from '../sim/random.js';
import { runSeed, type Note, type SeedOptions } from '../../test/scenarios/harness/seed-run.test-helper.js';
import { bytes, storageOf } from './group.test-helper.js';
import {
  asV2,
  confChangeOf,
  isConfChangeEntry,
  isLocalThread,
  MemoryStorage,
  MessageType,
  RawNode,
  SILENT_RAFT_LOGGER,
  type Entry,
  type HardState,
  type Message,
  type RaftLogger,
  type RaftOptions,
  type Snapshot,
  type TraceEvent,
} from './index.js';

const MEMBERS = [1n, 2n, 3n, 4n, 5n];
const STEPS = 2500;
const HEALING_ROUNDS = 400;

/**
 * Runs members of a Raft group on a network with random faults. Then it repairs the network, and the members must agree.
 * @throws violations of the rules, with the seed.
 */
export function runRandomNetwork(options: SeedOptions): Promise<{ readonly trace: readonly string[] }> {
  return runSeed(options, (note) => {
    const world = new World(options.seed, note);
    for (let count = 0; count < STEPS; count += 1) world.step();
    world.checkLogs();
    note?.('the network is repaired');
    if (!world.heal()) throw new Error('the members do not agree after the network is repaired');
    world.checkLogs();
  });
}

/**
 * Sends a snapshot of the current state. An older one might not name a recently added member, which would ignore it.
 */
class CurrentStorage extends MemoryStorage {
  current: () => Snapshot | undefined = () => undefined;

  override snapshot(): Snapshot {
    return this.current() ?? super.snapshot();
  }
}

/** A member on a machine that may lose unfinished work of its storage threads. */
class Machine {
  readonly storage = new CurrentStorage();
  readonly id: bigint;
  readonly #options: RaftOptions;
  readonly #random: SeededRandom;
  readonly #note: Note | undefined;
  node: RawNode;
  readonly appendWork: Message[] = [];
  readonly applyWork: Message[] = [];
  /** Entries that the state machine has received since the last start, by index. */
  applied: Entry[] = [];
  /** Called with entries that the core reports as committed, possibly long before they are applied. */
  onCommitted: (entries: readonly Entry[]) => void = () => undefined;
  /** Speed of this machine's clock relative to the others. */
  readonly clockRate: number;

  constructor(id: bigint, options: Omit<RaftOptions, 'id'>, random: SeededRandom, note: Note | undefined) {
    this.id = id;
    this.#options = { ...options, id };
    this.#random = random;
    this.#note = note;
    this.clockRate = 0.5 + random.float();
    this.storage.applySnapshot(storageOf({ voters: MEMBERS.slice(0, 3) }).snapshot());
    this.storage.current = () => this.#currentSnapshot();
    this.node = this.#start();
  }

  #start(): RawNode {
    const note = this.#note;
    const deps = { storage: this.storage, logger: loggerOf(this.id, note), random: this.#random };
    const traced = note === undefined ? deps : { ...deps, tracer: (event: TraceEvent) => note(JSON.stringify(event)) };
    const applied = this.storage.firstIndex() - 1n;
    return new RawNode({ ...this.#options, applied }, traced);
  }

  /** Power failure. The first few writes in progress may have reached the disk, but were never acknowledged. */
  crash(): void {
    const saved = Math.floor(this.#random.float() * (this.appendWork.length + 1));
    this.#note?.(`${this.id} crashes after ${saved} of ${this.appendWork.length} writes`);
    for (const work of this.appendWork.slice(0, saved)) this.#save(work, work.entries, work.snapshot);
    this.appendWork.length = 0;
    this.applyWork.length = 0;
    this.applied = [];
    this.node = this.#start();
  }

  get isAsync(): boolean {
    return this.#options.asyncStorageWrites === true;
  }

  /** Handles one Ready. Returns the messages to others. */
  handleReady(): Message[] {
    if (!this.node.hasReady()) return [];
    const ready = this.node.ready();
    this.onCommitted(ready.committedEntries);
    if (!this.isAsync) {
      this.#save(ready.hardState, ready.entries, ready.snapshot);
      this.#apply(ready.committedEntries);
      this.node.advance();
    }
    const local = ready.messages.filter(({ to }) => isLocalThread(to));
    this.appendWork.push(...local.filter(({ type }) => type === MessageType.MsgStorageAppend));
    this.applyWork.push(...local.filter(({ type }) => type === MessageType.MsgStorageApply));
    return ready.messages.filter(({ to }) => !isLocalThread(to));
  }

  /** Does one piece of a storage thread's work. Returns the messages to others. */
  workThread(queue: Message[]): Message[] {
    const work = queue.shift();
    if (work === undefined) return [];
    if (work.type === MessageType.MsgStorageAppend) this.#save(work, work.entries, work.snapshot);
    else this.#apply(work.entries);
    for (const own of work.responses.filter(({ to }) => to === this.id)) this.node.step(own);
    return work.responses.filter(({ to }) => to !== this.id);
  }

  #save(hardState: HardState | undefined, entries: readonly Entry[], snapshot: Snapshot | undefined): void {
    if (hardState !== undefined && hardState.term !== 0n) {
      const { term, vote, commit } = hardState;
      this.storage.setHardState({ term, vote, commit });
    }
    if (snapshot !== undefined) {
      while (this.applyWork.length > 0) this.workThread(this.applyWork);
      this.storage.applySnapshot(snapshot);
      this.applied = [];
    }
    this.storage.append(entries);
  }

  #apply(entries: readonly Entry[]): void {
    for (const entry of entries) {
      this.applied.push(entry);
      const change = isConfChangeEntry(entry) ? confChangeOf(entry) : undefined;
      if (change !== undefined && !this.node.isRestoring) this.node.applyConfChange(asV2(change));
    }
  }

  /** Replaces the applied part of the log with a snapshot, once the saved state says that this part is committed. */
  compact(): void {
    const snapshot = this.#currentSnapshot();
    const commit = this.storage.initialState().hardState?.commit ?? 0n;
    if (snapshot === undefined || snapshot.metadata.index > commit) return;
    const { index, confState } = snapshot.metadata;
    const made = this.storage.createSnapshot(index, confState, snapshot.data);
    if (typeof made !== 'string') this.storage.compact(index);
  }

  #currentSnapshot(): Snapshot | undefined {
    const last = this.applied.at(-1);
    if (last === undefined) return undefined;
    const { voters, learners, learnersNext, autoLeave } = this.node.status().configuration;
    const confState = {
      voters: [...voters.incoming],
      votersOutgoing: [...voters.outgoing],
      learners: [...learners],
      learnersNext: [...learnersNext],
      autoLeave,
    };
    return { data: bytes(''), metadata: { index: last.Index, term: last.Term, confState } };
  }
}

/** Machines on a network that loses, duplicates, delays and reorders messages, all from one seed. */
class World {
  readonly random: SeededRandom;
  readonly machines: Machine[];
  #network: Message[] = [];
  /** Blocked connections, as `from>to`. */
  readonly #blocked = new Set<string>();
  #isLossy = true;
  #proposals = 0;
  readonly #leaders = new Map<bigint, bigint>();
  readonly #committed = new Map<bigint, string>();

  readonly #note: Note | undefined;

  constructor(seed: number, note: Note | undefined) {
    this.#note = note;
    this.random = new SeededRandom(seed);
    const options = {
      electionTicks: 8,
      heartbeatTicks: 2,
      asyncStorageWrites: seed % 2 === 1,
      preVote: seed % 3 === 0,
      checkQuorum: seed % 5 < 2,
      messageBytesMax: seed % 4 === 0 ? 64 : Number.POSITIVE_INFINITY,
      inflightMessagesMax: 4,
      stepDownOnRemoval: true,
    };
    this.machines = MEMBERS.map((id) => new Machine(id, options, this.random.fork(), note));
    for (const machine of this.machines) machine.onCommitted = (entries) => this.#commit(machine, entries);
  }

  #chance(probability: number): boolean {
    return this.random.float() < probability;
  }

  #any(): Machine {
    const machine = this.machines[Math.floor(this.random.float() * this.machines.length)];
    if (machine === undefined) throw new Error('no machine');
    return machine;
  }

  step(): void {
    const machine = this.#any();
    const choice = this.random.float();
    if (choice < 0.25) this.#tick(machine);
    else if (choice < 0.6) this.#deliverOne();
    else if (choice < 0.8) this.#send(machine.handleReady());
    else if (choice < 0.86) this.#send(machine.workThread(machine.appendWork));
    else if (choice < 0.92) this.#send(machine.workThread(machine.applyWork));
    else if (choice < 0.97) this.#propose(machine);
    else if (choice < 0.98) machine.compact();
    else if (choice < 0.985) machine.crash();
    else if (choice < 0.99) this.#partition();
    else if (choice < 0.995) this.#changeMembers(machine);
    else machine.node.transferLeader(this.#any().id);
    this.check();
  }

  #tick({ node, clockRate }: Machine): void {
    if (this.#chance(clockRate / 1.5)) node.tick();
  }

  #send(sent: readonly Message[]): void {
    this.#network.push(...sent);
  }

  #deliverOne(): void {
    if (this.#network.length === 0) return;
    const at = this.#isLossy ? Math.floor(this.random.float() * Math.min(this.#network.length, 8)) : 0;
    const [sent] = this.#isLossy && this.#chance(0.05) ? this.#network.slice(at, at + 1) : this.#network.splice(at, 1);
    if (sent === undefined) return;
    const isCut = this.#blocked.has(`${sent.from}>${sent.to}`);
    const target = this.machines.find(({ id }) => id === sent.to);
    const isLost = isCut || (this.#isLossy && this.#chance(0.1));
    if (sent.type === MessageType.MsgSnap) this.#reportSnapshot(sent, !isLost);
    if (!isLost) target?.node.step(sent);
  }

  #reportSnapshot({ from, to }: Message, arrived: boolean): void {
    this.machines.find(({ id }) => id === from)?.node.reportSnapshot(to, arrived ? 'finish' : 'failure');
  }

  #propose(machine: Machine): void {
    this.#proposals += 1;
    machine.node.propose(bytes(`proposal ${this.#proposals}`));
  }

  /** Separates the members into two sides, in both directions or in one. Or ends the separation. */
  #partition(): void {
    this.#blocked.clear();
    if (this.#chance(0.4)) return;
    const side = new Set(MEMBERS.filter(() => this.#chance(0.4)));
    const isOneWay = this.#chance(0.3);
    for (const from of side) {
      for (const to of MEMBERS.filter((id) => !side.has(id))) {
        this.#blocked.add(`${from}>${to}`);
        if (!isOneWay) this.#blocked.add(`${to}>${from}`);
      }
    }
    this.#note?.(`blocked: ${[...this.#blocked].join()}`);
  }

  /** Proposes one change, or two at once through a joint configuration. Some of these must be left explicitly. */
  #changeMembers({ node }: Machine): void {
    const transition = ([0, 1, 2] as const)[Math.floor(this.random.float() * 3)] ?? 0;
    const nodeIds = this.#chance(0.5) ? [4n, 5n] : [MEMBERS[2 + Math.floor(this.random.float() * 3)] ?? 4n];
    const changes = nodeIds.map((nodeId) => {
      const type = ([0, 1, 3] as const)[Math.floor(this.random.float() * 3)] ?? 0;
      return { type, nodeId };
    });
    node.proposeConfChange({ transition, changes, context: bytes('') });
  }

  /** Leaves a joint configuration that is not left automatically, if the member leads. */
  #leaveJoint({ node }: Machine): void {
    const { role, configuration } = node.status();
    if (role !== 'leader' || configuration.voters.outgoing.size === 0 || configuration.autoLeave) return;
    node.proposeConfChange({ transition: 0, changes: [], context: bytes('') });
  }

  /** All members must commit the same entries. */
  #commit({ id }: Machine, entries: readonly Entry[]): void {
    for (const entry of entries) {
      const name = nameOf(entry);
      const other = this.#committed.get(entry.Index) ?? name;
      if (other !== name) throw new Error(`state machine safety: ${id} commits ${name} where ${other} was committed`);
      this.#committed.set(entry.Index, name);
    }
  }

  /** Checks the properties of figure 3 of the paper, as far as they are visible from outside. */
  check(): void {
    for (const { id, node } of this.machines) {
      const { role, term } = node.basicStatus();
      if (role !== 'leader') continue;
      const other = this.#leaders.get(term) ?? id;
      if (other !== id) throw new Error(`election safety: ${other} and ${id} lead in term ${term}`);
      this.#leaders.set(term, id);
    }
    for (const { id, applied } of this.machines) {
      const last = applied.at(-1);
      if (last === undefined || this.#committed.get(last.Index) === nameOf(last)) continue;
      throw new Error(`state machine safety: ${id} applies ${nameOf(last)}, which was not committed`);
    }
  }

  /** Entries with the same index and term are equal, and so are all entries before them. */
  checkLogs(): void {
    const logs = this.machines.map(({ storage }) => {
      const entries = storage.entries(storage.firstIndex(), storage.lastIndex() + 1n, Number.POSITIVE_INFINITY);
      return new Map(typeof entries === 'string' ? [] : entries.map((entry) => [entry.Index, nameOf(entry)]));
    });
    for (const one of logs) for (const other of logs) checkMatching(one, other);
    for (const { applied } of this.machines) {
      for (const entry of applied) equal(nameOf(entry), this.#committed.get(entry.Index));
    }
  }

  /** Repairs the network. Returns whether every voter then applies a new proposal. */
  heal(): boolean {
    this.#blocked.clear();
    this.#isLossy = false;
    for (let round = 0; round < HEALING_ROUNDS; round += 1) {
      for (const machine of this.machines) {
        machine.node.tick();
        this.#settleOne(machine);
      }
      while (this.#network.length > 0) this.#deliverOne();
      this.check();
      const leader = this.machines.find(({ node }) => node.basicStatus().role === 'leader');
      if (leader !== undefined && round % 20 === 0) this.#propose(leader);
      if (leader !== undefined && round % 20 === 10) this.#leaveJoint(leader);
      if (round > HEALING_ROUNDS / 2 && leader !== undefined && this.#agrees(leader)) return true;
    }
    return false;
  }

  #settleOne(machine: Machine): void {
    while (machine.node.hasReady() || machine.appendWork.length > 0 || machine.applyWork.length > 0) {
      this.#send(machine.handleReady());
      this.#send(machine.workThread(machine.appendWork));
      this.#send(machine.workThread(machine.applyWork));
    }
  }

  #agrees(leader: Machine): boolean {
    const { configuration, applied } = leader.node.status();
    const voters = this.machines.filter(({ id }) => configuration.voters.incoming.has(id));
    // Nothing that was reported as committed may be missing in the end.
    return (
      applied > 3n &&
      applied >= BigInt(this.#committed.size) &&
      voters.every(({ node }) => node.basicStatus().applied === applied)
    );
  }
}

function nameOf({ Term, Index, Type, Data }: Entry): string {
  return `${Index}/${Term}/${Type}/${Data.join()}`;
}

function checkMatching(one: ReadonlyMap<bigint, string>, other: ReadonlyMap<bigint, string>): void {
  let isShared = false;
  for (const [index, name] of [...one].reverse()) {
    const there = other.get(index);
    if (there === undefined) continue;
    const [, term] = name.split('/');
    isShared ||= term === there.split('/')[1];
    if (isShared && name !== there) throw new Error(`log matching: ${name} and ${there}`);
  }
}

function loggerOf(id: bigint, note: Note | undefined): RaftLogger {
  if (note === undefined) return SILENT_RAFT_LOGGER;
  const write = (text: string): void => note(`${id}: ${text}`);
  return { debug: write, info: write, warning: write, error: write };
}
