import { deepEqual, equal, fail, ok } from 'node:assert/strict';

import { type Clock, errorText, type SwarmError } from '../../base/index.js';
import {
  runSeed,
  tracingLogger,
  type Note,
  type SeedOptions,
} from '../../../test/scenarios/harness/seed-run.test-helper.js';
import { creation } from './fakes.test-helper.js';
import { TestGroup } from './raft-group.test-helper.js';

const NEVER = new AbortController().signal;
const NAMES = ['a', 'b', 'c', 'd', 'e'];
const OPTIONS = {
  snapshotIntervalEntries: 25,
  snapshotIntervalBytes: 800,
  keptEntries: 8,
  segmentBytesMax: 2_000,
  growthBytes: 100,
  memoryBytesMax: 20_000,
};
const STEPS = 100;

export interface RaftMembersResult {
  readonly trace: readonly string[];
  /** The final state, which is always the same for one seed. */
  readonly outcome: string;
}

/**
 * Runs managers with their logs on a network with random faults. Then it ends all faults, and the managers must agree.
 * @throws violations of the rules, with the seed and the state of all members.
 */
export async function runRaftMembers(options: SeedOptions): Promise<RaftMembersResult> {
  let outcome = '';
  const { trace } = await runSeed(options, async (note) => {
    const run = new Run(options.seed, note);
    try {
      outcome = await run.play();
    } catch (error) {
      throw new Error(`${errorText(error)}\n${run.describe()}`, { cause: error });
    }
  });
  return { trace, outcome };
}

/** A clock that runs too fast or too slow. */
function drifting(clock: Clock, rate: number): Clock {
  return {
    nowMs: () => clock.nowMs() * rate,
    monotonicMs: () => clock.monotonicMs() * rate,
    setTimer: (delayMs, callback) => clock.setTimer(delayMs / rate, callback),
  };
}

/** The run of one seed: a group under faults, with everything that it has acknowledged. */
class Run {
  readonly group: TestGroup;
  readonly #random;
  readonly #acknowledged = new Map<string, bigint>();
  readonly #leaders = new Map<bigint, string>();
  readonly #joined = new Set<string>();
  readonly #ids = new Map<string, bigint>();
  readonly #gone = new Set<string>();
  #proposed = 0;
  #pending: Promise<unknown>[] = [];

  constructor(
    seed: number,
    private readonly note: Note | undefined,
  ) {
    this.group = new TestGroup(seed, OPTIONS);
    this.group.log = tracingLogger(note, this.group.clock);
    this.#random = this.group.random.fork();
  }

  /** Runs the simulation. Returns a summary, which is always the same for one seed. */
  async play(): Promise<string> {
    const { group } = this;
    for (const name of NAMES) group.machine(name).clock = drifting(group.clock, 0.85 + this.#random.float() * 0.3);
    await group.bootstrap('a');
    this.#joined.add('a');
    this.#ids.set('a', group.node('a').memberId);
    for (const name of ['b', 'c']) await this.#join(name);
    for (let step = 0; step < STEPS; step++) {
      await this.#act();
      await group.clock.advance(this.#pick(400));
      this.#check();
    }
    await this.#heal();
    const outcome = `${group.clock.monotonicMs()} ms\n${this.describe()}\n${this.#longest.join()}`;
    await group.stopAll();
    return outcome;
  }

  #pick(limit: number): number {
    return Math.floor(this.#random.float() * limit);
  }

  #one<T>(of: readonly T[]): T | undefined {
    return of[this.#pick(of.length)];
  }

  async #act(): Promise<void> {
    const { group } = this;
    const up = group.running;
    const what = this.#pick(100);
    if (what < 45) return this.#propose(1 + this.#pick(12));
    if (what < 55) {
      const victim = this.#one(up);
      if (victim !== undefined) this.#kill(victim);
    } else if (what < 72) {
      const down = [...this.#joined].filter((name) => !up.includes(name) && !this.#gone.has(name));
      const name = this.#one(down);
      if (name !== undefined) await this.#startAgain(name);
    } else if (what < 78) {
      const delay = this.#pick(3) === 0 ? 300 : 20;
      const [loss, duplicates, overtaking] = [this.#pick(20) / 100, this.#pick(10) / 100, this.#pick(30) / 100];
      this.#trace(`network: loss ${loss}, duplicates ${duplicates}, overtaking ${overtaking}, delay ${delay} ms`);
      group.network.faults = { loss, duplicates, overtaking, delayMs: [1, delay] };
    } else if (what < 84) {
      const name = this.#one(NAMES) ?? 'a';
      this.#trace(`${name} is isolated`);
      group.network.isolate(
        `${name}:2377`,
        NAMES.filter((other) => other !== name).map((other) => `${other}:2377`),
      );
    } else if (what < 87) {
      const [from, to] = [this.#one(NAMES) ?? 'a', this.#one(NAMES) ?? 'b'];
      this.#trace(`messages from ${from} to ${to} are blocked`);
      group.network.block(`${from}:2377`, `${to}:2377`);
    } else if (what < 92) {
      this.#trace('the network is repaired');
      group.network.heal();
    } else if (what < 95) {
      const name = this.#one(NAMES.filter((each) => !this.#joined.has(each)));
      if (name !== undefined && group.findLeader() !== undefined) await this.#join(name).catch(() => undefined);
    } else if (what < 97) {
      await this.#remove();
    } else {
      const leader = group.findLeader();
      if (leader !== undefined) this.#wait(group.node(leader).transferLeadership(NEVER));
    }
  }

  #kill(name: string): void {
    const unsynced = this.#unsynced();
    this.#trace(`${name} loses its power, unsynced writes: ${unsynced?.kind}`);
    this.group.kill(name, unsynced);
  }

  #trace(text: string): void {
    this.note?.(`${this.group.clock.monotonicMs().toFixed(3)} ${text}`);
  }

  #unsynced(): Parameters<TestGroup['kill']>[1] {
    return this.#one([
      { kind: 'lost' } as const,
      { kind: 'kept' } as const,
      { kind: 'torn', bytes: this.#pick(300) } as const,
      { kind: 'random', random: this.#random.fork() } as const,
    ]);
  }

  #propose(count: number): void {
    const name = this.#pick(4) === 0 ? this.#one(this.group.running) : this.group.findLeader();
    if (name === undefined) return;
    const { node, store } = this.group.process(name);
    for (let at = 0; at < count; at++) {
      const id = `p${this.#proposed++}`;
      try {
        node.propose(creation(id), {
          committed: (index) => {
            store.ids.push(id);
            store.version = index;
            this.#acknowledged.set(id, index);
          },
          lost: () => undefined,
        });
      } catch {
        return;
      }
    }
  }

  async #join(name: string): Promise<void> {
    const { group } = this;
    const leader = group.node(group.leader());
    const machine = group.machine(name);
    const { raftId } = await group.until(
      leader.addMember({ nodeId: `node-${name}`, addr: machine.addr }, NEVER),
      5_000,
    );
    this.#joined.add(name);
    this.#ids.set(name, raftId);
    const members = leader.status().members.map((one) => ({ raftId: one.raftId, nodeId: one.nodeId, addr: one.addr }));
    await group.start(name, { start: async () => ({ kind: 'join', raftId, members: members as never }) });
  }

  async #startAgain(name: string): Promise<void> {
    const { group } = this;
    this.#trace(`${name} starts`);
    const process = await group.start(name, {
      start: async () => ({ kind: 'join', raftId: this.#ids.get(name) ?? 1n, members: this.#everybody() as never }),
    });
    void process.ended.then((error) => {
      if ((error as SwarmError | undefined)?.details?.['kind'] === 'removed') this.#leave(name);
    });
  }

  /** The members that a leader would name on a second attempt to join. */
  #everybody(): readonly unknown[] {
    return [...this.#ids].map(([name, raftId]) => ({ raftId, nodeId: `node-${name}`, addr: `${name}:2377` }));
  }

  async #remove(): Promise<void> {
    const { group } = this;
    const leader = group.findLeader();
    if (leader === undefined) return;
    const node = group.node(leader);
    const member = this.#one(node.status().members.filter(({ raftId }) => raftId !== node.memberId));
    if (member === undefined || node.status().members.length < 3) return;
    const name = member.nodeId.slice('node-'.length);
    this.#wait(node.removeMember(member.raftId, NEVER).then(() => this.#leave(name)));
  }

  #leave(name: string): void {
    this.#gone.add(name);
    if (this.group.machine(name).process !== undefined) this.group.kill(name);
  }

  /** The state of all members. */
  describe(): string {
    return [...this.group.machines.values()]
      .map(({ name, process }) => {
        const status = this.group.tryStatus(name);
        if (status === undefined) return `${name}: ${process === undefined ? 'down' : 'ended'}`;
        const { role, term, leaderId, memberId, committedIndex, appliedIndex, lastIndex, snapshotIndex, members } =
          status;
        const others = members.map((one) => `${one.nodeId}:${one.matchIndex}${one.reachable ? '' : '!'}`).join(' ');
        const place = `commit ${committedIndex} applied ${appliedIndex} last ${lastIndex} snapshot ${snapshotIndex}`;
        return `${name} ${memberId.toString(16)}: ${role} in ${term} of ${leaderId.toString(16)}, ${place}, ${others}`;
      })
      .join('\n');
  }

  #wait(promise: Promise<unknown>): void {
    this.#pending.push(promise.catch(() => undefined));
  }

  /** Checks for one leader per term, and for one history that contains everything acknowledged. */
  #check(): void {
    for (const name of this.group.running) this.#checkAcknowledged(name);
    for (const name of this.group.running) {
      const status = this.group.tryStatus(name);
      if (status === undefined) continue;
      if (status.role === 'leader') {
        const other = this.#leaders.get(status.term) ?? name;
        equal(name, other, `${other} and ${name} lead in term ${status.term}`);
        this.#leaders.set(status.term, name);
      }
    }
    const histories = this.group.running.map((name) => this.group.process(name).store.ids);
    const longest = histories.reduce((a, b) => (a.length >= b.length ? a : b), []);
    for (const history of histories) {
      deepEqual(history, longest.slice(0, history.length), 'members have different histories');
    }
    const previous = this.#longest;
    if (previous.length <= longest.length) this.#longest = [...longest];
    const common = Math.min(longest.length, previous.length);
    deepEqual(longest.slice(0, common), previous.slice(0, common), 'the history has changed');
  }

  /** A member that has applied the index of an acknowledged entry must have that entry. */
  #checkAcknowledged(name: string): void {
    const { ids, version } = this.group.process(name).store;
    const held = new Set(ids);
    for (const [id, index] of this.#acknowledged) {
      // An assertion for each would take longer than everything else.
      if (index <= version && !held.has(id)) fail(`${id} was acknowledged, and ${name} lacks it`);
    }
  }

  #longest: readonly string[] = [];

  async #startAll(): Promise<void> {
    const { group } = this;
    for (const { nodeId, raftId } of group.running.flatMap((name) => group.tryStatus(name)?.members ?? [])) {
      const name = nodeId.slice('node-'.length);
      this.#joined.add(name);
      if (!this.#ids.has(name)) this.#ids.set(name, raftId);
    }
    for (const name of this.#joined) {
      if (!this.#gone.has(name) && group.machine(name).process === undefined) await this.#startAgain(name);
    }
  }

  /** Ends all faults. Then all members must agree, and nothing acknowledged may be missing. */
  async #heal(): Promise<void> {
    const { group } = this;
    this.#trace('heal');
    group.network.heal();
    // Members that were added without receiving an answer are started too.
    for (let round = 0; round < 10; round++) {
      await this.#startAll();
      await group.clock.advance(1_000);
    }
    await group.elected(120_000);
    await group.clock.advance(5_000);
    const leader = await group.elected(60_000);
    const { node, store } = group.process(leader);
    await group.until(
      new Promise<void>((resolve, reject) => {
        node.propose(creation('last'), {
          committed: () => {
            store.ids.push('last');
            resolve();
          },
          lost: reject,
        });
      }),
    );
    const members = node.status().members.map(({ nodeId }) => nodeId.slice('node-'.length));
    const alive = members.filter((name) => group.machine(name).process !== undefined);
    await group.agree(alive, group.process(leader).store.ids, 60_000);
    const found = new Set(store.ids);
    equal(found.size, store.ids.length, 'an entry was applied twice');
    for (const id of this.#acknowledged.keys()) ok(found.has(id), `${id} was acknowledged and is missing`);
    this.#check();
  }
}
