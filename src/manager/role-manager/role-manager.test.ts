import { create, type MessageInitShape, type MessageShape } from '@bufbuild/protobuf';
import * as fc from 'fast-check';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';

import { NodeRole, NodeSchema, type Node } from '../../api/index.js';
import { Code, SILENT_LOGGER, SwarmError } from '../../base/index.js';
import { SimClock } from '../../sim/index.js';
import { by, MemoryStore } from '../../store/index.js';
import { FakeLog } from '../../store/log.test-helper.js';
import { FakeGroup } from './fake-group.test-helper.js';
import { RoleManager, type RoleManagerDeps } from './index.js';

const { MANAGER, WORKER } = NodeRole;

type NodeInit = Exclude<MessageInitShape<typeof NodeSchema>, MessageShape<typeof NodeSchema>>;

/** A store, a Raft group, and successive role managers. */
class World {
  readonly clock = new SimClock();
  readonly group = new FakeGroup();
  readonly proposer = new FakeLog({ automatic: true });
  readonly store = new MemoryStore({}, { clock: this.clock, proposer: this.proposer });
  #running: { readonly stop: () => void; readonly ended: Promise<void> } | undefined;

  get deps(): RoleManagerDeps {
    const { store, clock, group } = this;
    return { store, clock, group, log: SILENT_LOGGER };
  }

  /** Starts a role manager, as a new leader does. */
  start(): void {
    const controller = new AbortController();
    const manager = new RoleManager(this.deps);
    const ended = manager.run(controller.signal);
    this.#running = { stop: () => controller.abort(new Error('stop')), ended };
  }

  async stop(): Promise<void> {
    this.#running?.stop();
    await this.#running?.ended;
    this.#running = undefined;
  }

  async put(id: string, role: NodeRole, fields: NodeInit = {}): Promise<void> {
    const node = create(NodeSchema, { id, role, spec: { desiredRole: role }, ...fields });
    await this.store.update((tx) => tx.create('node', node));
  }

  async manager(id: string): Promise<void> {
    await this.put(id, MANAGER);
    this.group.add(id);
  }

  async want(id: string, desiredRole: NodeRole): Promise<void> {
    await this.store.update((tx) => {
      const node = tx.get('node', id);
      if (node?.spec !== undefined) tx.update('node', { ...node, spec: { ...node.spec, desiredRole } });
    });
    await this.clock.settle();
  }

  node(id: string): Node | undefined {
    return this.store.view((tx) => tx.get('node', id));
  }

  role(id: string): NodeRole | undefined {
    return this.node(id)?.role;
  }

  get members(): readonly string[] {
    return [...this.group.members.values()].map(({ node }) => node);
  }
}

let world: World;

beforeEach(() => {
  world = new World();
});

afterEach(async () => {
  await world.stop();
  expect(world.clock.pendingTimers).toBe(0);
  expect(world.group.listeners).toBe(0);
});

async function threeManagers(): Promise<void> {
  for (const id of ['m1', 'm2', 'm3']) await world.manager(id);
  await world.put('w1', WORKER);
  world.start();
  await world.clock.settle();
}

describe('promotion', () => {
  it('gives the role at once', async () => {
    await threeManagers();
    await world.want('w1', MANAGER);
    expect(world.role('w1')).toBe(MANAGER);
    expect(world.group.calls).toEqual([]);
  });

  it('is completed for nodes that were promoted under an earlier leader', async () => {
    await world.manager('m1');
    for (let at = 0; at < 250; at++) await world.put(`w${at}`, WORKER, { spec: { desiredRole: MANAGER } });
    const before = world.proposer.proposals;
    world.start();
    await world.clock.settle();
    expect(world.store.view((tx) => tx.find('node', by.role(MANAGER)))).toHaveLength(251);
    expect(world.proposer.proposals - before).toBe(3);
  });

  it('is taken back before it takes effect without touching the group', async () => {
    await threeManagers();
    await world.want('w1', MANAGER);
    await world.want('w1', WORKER);
    expect(world.role('w1')).toBe(WORKER);
    expect(world.group.calls).toEqual([]);
  });

  it('continues while a removal takes its time', async () => {
    await threeManagers();
    world.group.gate = () => new Promise<void>(() => undefined);
    await world.want('m2', WORKER);
    await world.want('w1', MANAGER);
    expect(world.role('w1')).toBe(MANAGER);
    expect(world.role('m2')).toBe(MANAGER);
  });
});

describe('demotion', () => {
  it('removes the member first, then the role', async () => {
    await threeManagers();
    const removed = Promise.withResolvers<void>();
    world.group.gate = () => removed.promise;
    await world.want('m2', WORKER);
    expect(world.group.calls).toEqual(['remove m2']);
    expect(world.role('m2')).toBe(MANAGER);
    removed.resolve();
    await world.clock.settle();
    expect(world.members).toEqual(['m1', 'm3']);
    expect(world.role('m2')).toBe(WORKER);
    expect(world.node('m2')?.managerStatus).toBeUndefined();
  });

  it('of the leader transfers leadership to the most up-to-date manager that stays', async () => {
    await threeManagers();
    await world.manager('m4');
    world.group.change('m4', { reachable: false });
    await world.want('m1', WORKER);
    expect(world.group.calls).toEqual(['transfer to m3']);
    expect(world.role('m1')).toBe(MANAGER);
    await world.stop();
    world.start();
    await world.clock.settle();
    expect(world.group.calls).toEqual(['transfer to m3', 'remove m1']);
    expect(world.role('m1')).toBe(WORKER);
  });

  it('of the leader and another: the other goes first', async () => {
    await threeManagers();
    await world.want('m3', WORKER);
    await world.want('m1', WORKER);
    expect(world.group.calls).toEqual(['remove m3', 'transfer to m2']);
  });

  it('of the leader that cannot hand over is tried again', async () => {
    await threeManagers();
    world.group.gate = () => Promise.reject(new SwarmError(Code.UNAVAILABLE, 'nobody answers'));
    await world.want('m1', WORKER);
    await world.clock.advance(4_999);
    expect(world.group.calls).toHaveLength(1);
    world.group.gate = async () => undefined;
    await world.clock.advance(1);
    expect(world.group.calls).toEqual(['transfer to m3', 'transfer to m3']);
  });

  it('waits where the quorum would be lost, and continues as soon as members are back', async () => {
    await threeManagers();
    world.group.change('m3', { reachable: false });
    await world.want('m2', WORKER);
    await world.clock.advance(60_000);
    expect(world.group.calls).toEqual([]);
    expect(world.role('m2')).toBe(MANAGER);
    world.group.change('m3', { reachable: true });
    await world.clock.settle();
    expect(world.role('m2')).toBe(WORKER);
  });

  it('is tried every 5 seconds while the group refuses it', async () => {
    await threeManagers();
    const can = world.group.canRemoveMember.bind(world.group);
    world.group.canRemoveMember = () => false;
    await world.want('m2', WORKER);
    world.group.canRemoveMember = can;
    await world.clock.advance(4_999);
    expect(world.role('m2')).toBe(MANAGER);
    await world.clock.advance(1);
    expect(world.role('m2')).toBe(WORKER);
  });

  it('that fails is tried again after 5 seconds, not before', async () => {
    await threeManagers();
    world.group.gate = () => Promise.reject(new SwarmError(Code.FAILED_PRECONDITION, 'busy'));
    await world.want('m2', WORKER);
    await world.clock.advance(14_999);
    expect(world.group.calls).toEqual(['remove m2', 'remove m2', 'remove m2']);
    world.group.gate = async () => undefined;
    await world.clock.advance(1);
    expect(world.role('m2')).toBe(WORKER);
  });

  it('that never ends is given up after 5 seconds and tried again', async () => {
    await threeManagers();
    world.group.gate = () => new Promise<void>(() => undefined);
    await world.want('m2', WORKER);
    world.group.gate = async () => undefined;
    await world.clock.advance(5_000);
    expect(world.group.calls).toEqual(['remove m2', 'remove m2']);
    expect(world.role('m2')).toBe(WORKER);
  });

  it('that is taken back in time leaves the member where it is', async () => {
    await threeManagers();
    world.group.change('m3', { reachable: false });
    await world.want('m2', WORKER);
    await world.want('m2', MANAGER);
    world.group.change('m3', { reachable: true });
    await world.clock.advance(60_000);
    expect(world.members).toEqual(['m1', 'm2', 'm3']);
  });

  it('never removes the last manager, whatever its spec says', async () => {
    await threeManagers();
    for (const id of ['m1', 'm2', 'm3']) await world.want(id, WORKER);
    await world.clock.advance(60_000);
    expect(world.members).toEqual(['m3']);
    expect(world.clock.pendingTimers).toBe(0);
    expect(['m1', 'm2', 'm3'].map((id) => world.role(id))).toEqual([WORKER, WORKER, MANAGER]);
    await world.want('m3', MANAGER);
    expect(world.role('m3')).toBe(MANAGER);
  });

  it.each([true, false])('of a node that may be joining waits for the outcome: it has joined: %s', async (joins) => {
    await threeManagers();
    await world.put('m4', MANAGER);
    world.group.isChanging = true;
    world.group.changed();
    await world.want('m4', WORKER);
    await world.clock.advance(60_000);
    expect(world.role('m4')).toBe(MANAGER);
    world.group.isChanging = false;
    if (joins) world.group.add('m4');
    else world.group.changed();
    await world.clock.settle();
    expect(world.group.calls).toEqual(joins ? ['remove m4'] : []);
    expect(world.role('m4')).toBe(WORKER);
  });

  it('is repeated when the node joins the raft group afterwards', async () => {
    await threeManagers();
    world.group.add('w1');
    await world.clock.settle();
    expect(world.group.calls).toEqual(['remove w1']);
    expect(world.role('w1')).toBe(WORKER);
  });
});

describe('a node that is gone', () => {
  it('leaves the group', async () => {
    await threeManagers();
    await world.store.update((tx) => tx.remove('node', 'm2'));
    await world.clock.settle();
    expect(world.members).toEqual(['m1', 'm3']);
  });

  it('leaves it although it went under an earlier leader', async () => {
    await world.manager('m1');
    world.group.add('gone');
    world.start();
    await world.clock.settle();
    expect(world.members).toEqual(['m1']);
  });
});

describe('the raft status of managers', () => {
  it('is written into their nodes, and taken out of those that are no members', async () => {
    await world.put('w9', WORKER, { managerStatus: { raftId: 99n, addr: 'old' } });
    await threeManagers();
    expect(world.node('m1')?.managerStatus).toMatchObject({
      raftId: 1n,
      addr: 'm1:2377',
      leader: true,
      reachability: 2,
    });
    expect(world.node('m2')?.managerStatus).toMatchObject({ raftId: 2n, leader: false, reachability: 2 });
    expect(world.node('w1')?.managerStatus).toBeUndefined();
    expect(world.node('w9')?.managerStatus).toBeUndefined();
  });

  it('changes in one transaction for all of them, and only where it does change', async () => {
    await threeManagers();
    const before = world.proposer.proposals;
    const m2 = world.node('m2');
    world.group.change('m3', { reachable: false });
    world.group.leaderId = 2n;
    world.group.changed();
    await world.clock.settle();
    expect(world.proposer.proposals - before).toBe(1);
    expect(world.node('m3')?.managerStatus?.reachability).toBe(1);
    expect(world.node('m2')?.managerStatus?.leader).toBe(true);
    expect(world.node('m2')?.meta?.createdAt).toEqual(m2?.meta?.createdAt);
    world.group.changed();
    await world.clock.settle();
    expect(world.proposer.proposals - before).toBe(1);
  });

  it('is not kept there with a stock manager, which would let it go stale', async () => {
    await threeManagers();
    world.group.add('m4', { program: 'stock' });
    await world.put('m4', MANAGER);
    await world.clock.settle();
    expect(['m1', 'm2', 'm3', 'm4'].map((id) => world.node(id)?.managerStatus)).toEqual(Array(4).fill(undefined));
  });
});

describe('a leader', () => {
  it('that cannot write tries again after 5 seconds', async () => {
    await threeManagers();
    await world.want('m2', MANAGER);
    await world.store.update((tx) => {
      world.proposer.refusal = undefined;
      const node = tx.get('node', 'w1');
      if (node?.spec !== undefined) tx.update('node', { ...node, spec: { ...node.spec, desiredRole: MANAGER } });
    });
    world.proposer.refusal = new SwarmError(Code.FAILED_PRECONDITION, 'no quorum');
    await world.clock.settle();
    expect(world.role('w1')).toBe(WORKER);
    world.proposer.refusal = undefined;
    await world.clock.advance(5_000);
    expect(world.role('w1')).toBe(MANAGER);
  });

  it('that is not ready changes nothing', async () => {
    world.group.isLeading = false;
    await threeManagers();
    await world.want('m2', WORKER);
    await world.want('w1', MANAGER);
    await world.clock.advance(30_000);
    expect(world.group.calls).toEqual([]);
    expect(world.role('w1')).toBe(WORKER);
    world.group.isLeading = true;
    world.group.changed();
    await world.clock.settle();
    expect([world.role('w1'), world.role('m2')]).toEqual([MANAGER, WORKER]);
  });

  it('that stops gives up what is in progress', async () => {
    await threeManagers();
    world.group.gate = () => new Promise<void>(() => undefined);
    await world.want('m2', WORKER);
    await world.stop();
    expect(world.role('m2')).toBe(MANAGER);
  });
});

type Step = { readonly kind: 'promote' | 'demote' | 'cut' | 'heal' | 'forget' | 'wait'; readonly node: number };

const STEPS: fc.Arbitrary<Step> = fc.record({
  kind: fc.constantFrom('promote', 'demote', 'demote', 'cut', 'heal', 'forget', 'wait'),
  node: fc.nat(5),
});

it('ends with every node in its role once all is healed, and never costs the quorum on the way', async () => {
  await fc.assert(
    fc.asyncProperty(fc.array(STEPS, { maxLength: 25 }), async (steps) => {
      world = new World();
      for (const id of ['n0', 'n1', 'n2']) await world.manager(id);
      for (const id of ['n3', 'n4', 'n5']) await world.put(id, WORKER);
      const cut = new Set<string>();
      const unsafe = watchRemovals(world);
      world.start();
      for (const { kind, node } of steps) {
        await act(world, kind, `n${node}`, cut);
        await live(world, cut);
      }
      for (const id of cut) world.group.change(id, { reachable: true });
      cut.clear();
      for (let round = 0; round < 20; round++) await live(world, cut, 5_000);
      expect(unsafe).toEqual([]);
      expectSettled(world);
      await world.stop();
    }),
    { numRuns: 60 },
  );
});

/**
 * Records unsafe removals: those of the leader, and those that leave less than a quorum of the remaining members
 * reachable.
 */
function watchRemovals({ group }: World): readonly string[] {
  const unsafe: string[] = [];
  const remove = group.removeMember.bind(group);
  group.removeMember = async (raftId) => {
    const left = [...group.members].filter(([id]) => id !== raftId);
    const reachable = left.filter(([id, one]) => id === group.leaderId || one.reachable).length;
    if (raftId === group.leaderId || reachable <= left.length / 2) unsafe.push(`${raftId} of ${world.members.join()}`);
    await remove(raftId);
  };
  return unsafe;
}

async function act(world: World, kind: Step['kind'], id: string, cut: Set<string>): Promise<void> {
  switch (kind) {
    case 'promote':
      return world.want(id, MANAGER);
    case 'demote':
      return world.want(id, WORKER);
    case 'cut':
      // The leader always reaches itself. How it loses its leadership is not tested here.
      if (world.group.idOf(id) === world.group.leaderId) return;
      cut.add(id);
      return world.group.change(id, { reachable: false });
    case 'heal':
      cut.delete(id);
      return world.group.change(id, { reachable: true });
    case 'forget':
      if (world.group.idOf(id) === world.group.leaderId || world.node(id) === undefined) return;
      await world.store.update((tx) => tx.remove('node', id));
      return;
    case 'wait':
      return;
  }
}

/** Lets time pass. Nodes with the manager role join the group, and a newly elected leader takes over. */
async function live(world: World, cut: ReadonlySet<string>, ms = 2_000): Promise<void> {
  const { group } = world;
  const leader = group.leaderId;
  await world.clock.advance(ms);
  if (group.leaderId !== leader) {
    await world.stop();
    world.start();
    await world.clock.settle();
  }
  for (const { id } of world.store.view((tx) => tx.find('node', by.role(MANAGER)))) {
    if (group.idOf(id) === undefined && !cut.has(id)) group.add(id);
  }
  await world.clock.settle();
}

function expectSettled(world: World): void {
  const nodes = world.store.view((tx) => tx.find('node', by.all()));
  const wanted = nodes.filter(({ spec }) => spec?.desiredRole === MANAGER).map(({ id }) => id);
  const managers = nodes.filter(({ role }) => role === MANAGER).map(({ id }) => id);
  expect([...world.members].sort()).toEqual(managers);
  if (wanted.length > 0) expect(managers).toEqual(wanted);
  else expect(world.members).toHaveLength(1);
}
