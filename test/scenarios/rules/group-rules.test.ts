import { expect, it } from 'vitest';

import { INITIAL_STATUS } from '../../../src/consensus/group/index.js';
import type { GroupStatus } from '../../../src/manager/index.js';
import { SimClock } from '../../../src/sim/clock.js';
import type { SimMachine } from '../../../src/sim/machine.js';
import { MemoryStore } from '../../../src/store/index.js';
import { GroupRules } from './group-rules.js';

const LOST = 'a member was removed although of the 2 others only 1 were there';

/** Three managers. m1 is the leader, and `#members` are the members that it sees. */
class Group {
  readonly rules = new GroupRules();
  readonly #store = new MemoryStore({}, { clock: new SimClock() });
  readonly #down = new Set<string>();
  #members: readonly string[] = ['m1', 'm2', 'm3'];

  look(atMs: number): void {
    const machines = ['m1', 'm2', 'm3'].map((name) => this.#machine(name));
    this.rules.check(machines, machines[0], atMs);
  }

  lose(name: string): void {
    this.#down.add(name);
  }

  begin(name: string): void {
    this.#down.delete(name);
  }

  remove(name: string): void {
    this.#members = this.#members.filter((member) => member !== name);
  }

  get status(): GroupStatus {
    const members = this.#members.map((nodeId) => ({
      raftId: BigInt(nodeId.slice(1)),
      nodeId,
      addr: nodeId,
      leader: nodeId === 'm1',
      reachable: true,
      program: 'ours' as const,
      matchIndex: undefined,
    }));
    return { ...INITIAL_STATUS, memberId: 1n, role: 'leader', isLeading: true, term: 1n, members };
  }

  #machine(name: string): SimMachine {
    const group = name === 'm1' ? { status: () => this.status } : undefined;
    const node = { group: () => group, store: () => this.#store };
    return { name, nodeId: name, life: this.#down.has(name) ? undefined : { node } } as unknown as SimMachine;
  }
}

it('a removal must not leave the other members without a quorum', () => {
  const group = new Group();
  group.look(0);
  group.lose('m2');
  group.look(10_000);
  group.remove('m3');
  expect(() => group.look(10_500)).toThrow(LOST);
});

it('a member that has just restarted counts as available', () => {
  const group = new Group();
  group.lose('m2');
  group.look(0);
  group.begin('m2');
  group.remove('m3');
  expect(() => group.look(10_000)).not.toThrow();
});

it('a removal is judged by the members that were available under the previous leader', () => {
  const group = new Group();
  group.look(0);
  group.lose('m2');
  group.remove('m3');
  group.rules.startsLeading(group.status);
  expect(() => group.look(10_000)).not.toThrow();

  const careless = new Group();
  careless.look(0);
  careless.lose('m2');
  careless.look(10_000);
  careless.remove('m3');
  expect(() => careless.rules.startsLeading(careless.status)).toThrow(LOST);
});
