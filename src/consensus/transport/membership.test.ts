import { beforeEach, describe, expect, it } from 'vitest';

import { Health, RaftMembership } from '../../api/index.js';
import { Code, SILENT_LOGGER, SwarmError, aborted, isSwarmError } from '../../base/index.js';
import { bindService, createClient, type BoundService } from '../../rpc/index.js';
import { RAFT_TEXTS, type GroupMember, type GroupStatus } from '../group/index.js';
import { joinGroup, NOT_JOINED } from './join-group.js';
import { addressOfJoiner, membershipService } from './membership-service.js';
import { TestWorld, simIdentity, type TestMember } from './world.test-helper.js';

const NEVER = new AbortController().signal;

/** A group that does what the test tells it. */
class FakeGroup {
  isLeading = true;
  readonly members: GroupMember[] = [];
  readonly removed: bigint[] = [];
  readonly asked: string[] = [];
  failure: SwarmError | undefined;

  status(): GroupStatus {
    const { isLeading, members, removed } = this;
    return { isLeading, members, removed, memberId: 1n } as unknown as GroupStatus;
  }
  async addMember({ nodeId, addr }: { readonly nodeId: string; readonly addr: string }): Promise<GroupMember> {
    this.asked.push(`add ${nodeId} ${addr}`);
    if (this.failure !== undefined) throw this.failure;
    const member = memberOf(BigInt(this.members.length + 1), nodeId, addr);
    const known = this.members.findIndex((other) => other.nodeId === nodeId);
    if (known < 0) this.members.push(member);
    else this.members[known] = { ...member, raftId: this.members[known]?.raftId ?? 0n };
    return await Promise.resolve(this.members.find((other) => other.nodeId === nodeId) ?? member);
  }
  async removeMember(raftId: bigint): Promise<void> {
    this.asked.push(`remove ${raftId}`);
    await Promise.resolve();
    if (this.failure !== undefined) throw this.failure;
  }
}

function memberOf(raftId: bigint, nodeId: string, addr: string): GroupMember {
  return { raftId, nodeId, addr, leader: false, reachable: true, program: 'ours', matchIndex: undefined };
}

let world: TestWorld;
let group: FakeGroup;
let leader: TestMember;
let joiner: TestMember;
let demoted: Set<string>;

beforeEach(async () => {
  world = new TestWorld();
  group = new FakeGroup();
  demoted = new Set();
  leader = world.member(1n);
  joiner = world.member(2n);
  group.members.push(memberOf(1n, leader.nodeId, leader.addr));
  const network = world.network.host(leader.host);
  const isWanted = (nodeId: string): boolean => !demoted.has(nodeId);
  const deps = { network, identity: simIdentity(leader.nodeId), clock: world.clock, log: SILENT_LOGGER, isWanted };
  await leader.listen([membershipService(group, { ...deps, stateBytes: () => 0 })]);
});

/** The outcome of a promise, on virtual time. */
async function settled<T>(call: Promise<T>, limitMs = 40_000): Promise<T | SwarmError> {
  let result: { readonly value: T | SwarmError } | undefined;
  void call.then(
    (value) => {
      result = { value };
    },
    (error: unknown) => {
      result = { value: isSwarmError(error) ? error : new SwarmError(Code.INTERNAL, String(error)) };
    },
  );
  await world.until(() => result !== undefined, limitMs);
  return (result as unknown as { readonly value: T | SwarmError }).value;
}

const clientAs = (nodeId: string, host = joiner.host) =>
  createClient(
    RaftMembership,
    world.network.host(host).dial(leader.addr, { kind: 'mutual', identity: simIdentity(nodeId) }),
  );
const join = (addr: string, nodeId = joiner.nodeId) => settled(clientAs(nodeId).join({ addr }, { signal: NEVER }));
const leave = (raftId: bigint, nodeId = joiner.nodeId) =>
  settled(clientAs(nodeId).leave({ node: { raftId } }, { signal: NEVER }));

describe('joining', () => {
  it('makes the caller a member, known by its certificate, and tells it all members', async () => {
    await joiner.listen();
    const reply = await join(joiner.addr);
    expect(group.asked).toEqual(['add node-2 10.0.0.2:2377']);
    expect(reply).toMatchObject({
      raftId: 2n,
      members: [
        { raftId: 1n, nodeId: 'node-1', addr: leader.addr },
        { raftId: 2n, nodeId: 'node-2', addr: joiner.addr },
      ],
      removedMembers: [],
    });
  });

  it.each(['0.0.0.0:2377', '[::]:2377', ':2377'])(
    'takes the host of the connection where %s names none',
    async (addr) => {
      await joiner.listen();
      expect(await join(addr)).toMatchObject({ raftId: 2n });
      expect(group.asked).toEqual(['add node-2 10.0.0.2:2377']);
    },
  );

  it.each(['', 'nonsense', '10.0.0.2', '10.0.0.2:0', '10.0.0.2:70000', '10.0.0.2:x', '::1:2377'])(
    'refuses the address %j',
    async (addr) => {
      expect(await join(addr)).toMatchObject({
        code: Code.INVALID_ARGUMENT,
        message: expect.stringMatching(new RegExp(`^invalid address .*in raft join request: addr must be`)),
      });
      expect(group.asked).toEqual([]);
    },
  );

  it('refuses an address that is not answered at, with the reason, and changes nothing', async () => {
    expect(await join(joiner.addr)).toMatchObject({
      code: Code.UNKNOWN,
      message: expect.stringMatching(
        /^could not connect to prospective new cluster member using its advertised address: rpc error: code = Unavailable desc = .*dial tcp 10\.0\.0\.2:2377: connect: connection refused"$/,
      ),
    });
    expect(group.asked).toEqual([]);
  });

  it.each<[string, () => readonly BoundService[], string]>([
    ['says that it does not serve', () => [health(() => Promise.resolve({ status: 2 }))], 'status NOT_SERVING'],
    ['does not know the service', () => [], 'code = Unimplemented'],
    [
      'never answers',
      () => [health((_, { signal }) => aborted(signal).then(() => ({})))],
      'code = DeadlineExceeded desc = context deadline exceeded (10.0.0.2:2377)',
    ],
  ])('refuses a manager that %s, within 5 s', async (_, services, text) => {
    await joiner.listen(services());
    const started = world.clock.monotonicMs();
    expect(await join(joiner.addr)).toMatchObject({ code: Code.UNKNOWN, message: expect.stringContaining(text) });
    expect(world.clock.monotonicMs() - started).toBeLessThan(5_100);
    expect(group.asked).toEqual([]);
  });

  it('gives a node that is a member already its id, and only a new address', async () => {
    await joiner.listen();
    await join(joiner.addr);
    expect(await join(joiner.addr)).toMatchObject({ raftId: 2n });
    expect(group.asked).toEqual(['add node-2 10.0.0.2:2377']);
    const moved = world.member(3n);
    await moved.listen();
    expect(await join(moved.addr)).toMatchObject({ raftId: 2n });
    expect(group.asked).toEqual(['add node-2 10.0.0.2:2377', 'add node-2 10.0.0.3:2377']);
  });

  it('replaces a member that has lost its log', async () => {
    await joiner.listen();
    group.members.push({ ...memberOf(7n, joiner.nodeId, joiner.addr), matchIndex: 12n });
    await join(joiner.addr);
    expect(group.asked).toEqual(['remove 7', 'add node-2 10.0.0.2:2377']);
  });

  it('keeps a member that still has its log but has a new address', async () => {
    await joiner.listen();
    group.members.push({ ...memberOf(7n, joiner.nodeId, '10.0.0.9:2377'), matchIndex: 12n });
    const network = world.network.host(joiner.host);
    const deps = { network, identity: simIdentity(joiner.nodeId), clock: world.clock, log: SILENT_LOGGER };
    const options = { addrs: [leader.addr], selfAddr: joiner.addr, memberId: 7n };
    expect(await settled(joinGroup(options, deps, NEVER))).toMatchObject({ raftId: 7n });
    expect(group.asked).toEqual(['add node-2 10.0.0.2:2377']);
  });

  it('refuses a demoted node, and leaves it time to become a worker', async () => {
    await joiner.listen();
    demoted.add(joiner.nodeId);
    const started = world.clock.monotonicMs();
    const refused = { code: Code.FAILED_PRECONDITION, message: expect.stringContaining('node-2 was demoted') };
    expect(await join(joiner.addr)).toMatchObject(refused);
    expect(world.clock.monotonicMs() - started).toBeGreaterThan(2_900);
    expect(group.asked).toEqual([]);
  });

  it('gives a demoted member its id, because it must take part in its removal', async () => {
    await joiner.listen();
    await join(joiner.addr);
    demoted.add(joiner.nodeId);
    expect(await join(joiner.addr)).toMatchObject({ raftId: 2n });
  });

  it('takes no removed member back that only reports a new address', async () => {
    await joiner.listen();
    group.removed.push(7n);
    const network = world.network.host(joiner.host);
    const deps = { network, identity: simIdentity(joiner.nodeId), clock: world.clock, log: SILENT_LOGGER };
    const options = { addrs: [leader.addr], selfAddr: joiner.addr, memberId: 7n };
    const refused = { code: Code.NOT_FOUND, message: RAFT_TEXTS.memberRemoved };
    expect(await settled(joinGroup(options, deps, NEVER))).toMatchObject(refused);
    expect(group.asked).toEqual([]);
    expect(await join(joiner.addr)).toMatchObject({ raftId: 2n });
  });

  it('changes nothing where a member that lost its log cannot be removed', async () => {
    await joiner.listen();
    group.members.push({ ...memberOf(7n, joiner.nodeId, joiner.addr), matchIndex: 12n });
    group.failure = new SwarmError(Code.FAILED_PRECONDITION, RAFT_TEXTS.cannotRemoveMember);
    expect(await join(joiner.addr)).toMatchObject({ code: Code.FAILED_PRECONDITION });
    expect(group.asked).toEqual(['remove 7']);
  });

  it('is for the leader only', async () => {
    group.isLeading = false;
    const refused = { code: Code.FAILED_PRECONDITION, message: RAFT_TEXTS.lostLeadership };
    expect(await join(joiner.addr)).toMatchObject(refused);
    expect(await leave(1n)).toMatchObject(refused);
    expect(group.asked).toEqual([]);
  });

  it('passes on what the group refuses', async () => {
    await joiner.listen();
    group.failure = new SwarmError(Code.ALREADY_EXISTS, 'another node has the address');
    expect(await join(joiner.addr)).toMatchObject({ code: Code.ALREADY_EXISTS });
  });

  it('needs an address with a host when the host of the caller is unknown', () => {
    expect(() => addressOfJoiner('0.0.0.0:1', '')).toThrow('names no host');
    expect(addressOfJoiner('0.0.0.0:7', '[fd00::2]:999')).toBe('[fd00::2]:7');
    expect(addressOfJoiner('[0:0:0:0:0:0:0:0]:7', '10.0.0.1:999')).toBe('10.0.0.1:7');
    expect(addressOfJoiner('manager.example:7', '10.0.0.1:999')).toBe('manager.example:7');
  });
});

describe('leaving', () => {
  it('removes the caller', async () => {
    group.members.push(memberOf(2n, 'node-2', joiner.addr));
    expect(await leave(2n)).toMatchObject({ $typeName: 'docker.swarmkit.v1.LeaveResponse' });
    expect(group.asked).toEqual(['remove 2']);
  });

  it('refuses to remove others, unknown members, and nobody', async () => {
    expect(await leave(1n)).toMatchObject({
      code: Code.PERMISSION_DENIED,
      message: expect.stringContaining('raft_id'),
    });
    expect(await leave(9n)).toMatchObject({ code: Code.NOT_FOUND, message: RAFT_TEXTS.memberUnknown });
    expect(await settled(clientAs('node-2').leave({}, { signal: NEVER }))).toMatchObject({
      code: Code.INVALID_ARGUMENT,
      message: 'node: no node information provided',
    });
    expect(group.asked).toEqual([]);
  });

  it('passes on that the quorum would be lost', async () => {
    group.members.push(memberOf(2n, 'node-2', joiner.addr));
    group.failure = new SwarmError(Code.FAILED_PRECONDITION, RAFT_TEXTS.cannotRemoveMember);
    expect(await leave(2n)).toMatchObject({ message: RAFT_TEXTS.cannotRemoveMember });
  });
});

describe('a new manager', () => {
  const ask = (
    addrs: readonly string[],
    selfAddr = joiner.addr,
    signal = NEVER,
    furtherAddrs: () => readonly string[] = () => [],
  ) => {
    const network = world.network.host(joiner.host);
    const deps = { network, identity: simIdentity(joiner.nodeId), clock: world.clock, log: SILENT_LOGGER };
    return settled(joinGroup({ addrs, furtherAddrs, selfAddr }, deps, signal));
  };

  it('gets its member id and the members', async () => {
    await joiner.listen();
    expect(await ask([leader.addr])).toMatchObject({
      raftId: 2n,
      members: [{ nodeId: 'node-1' }, { nodeId: 'node-2' }],
    });
  });

  it('asks the next manager where one is away or does not lead just now', async () => {
    await joiner.listen();
    group.isLeading = false;
    world.clock.setTimer(3_000, () => {
      group.isLeading = true;
    });
    expect(await ask(['10.0.0.9:2377', leader.addr])).toMatchObject({ raftId: 2n });
  });

  it('asks the next manager where one never answers', async () => {
    await joiner.listen();
    const silent = world.member(9n);
    await silent.listen();
    world.network.partition([joiner.host], [silent.host]);
    expect(await ask([silent.addr, leader.addr])).toMatchObject({ raftId: 2n });
  });

  it('also asks managers that contact it in the meantime', async () => {
    await joiner.listen();
    const callers: string[] = [];
    world.clock.setTimer(3_000, () => callers.push(leader.addr));
    expect(await ask(['10.0.0.9:2377'], joiner.addr, NEVER, () => callers)).toMatchObject({ raftId: 2n });
  });

  it('gives up after 25 s with the last failure', async () => {
    const started = world.clock.monotonicMs();
    expect(await ask(['10.0.0.9:2377'])).toMatchObject({ code: Code.UNAVAILABLE });
    expect(world.clock.monotonicMs() - started).toBeGreaterThan(24_000);
    expect(world.clock.monotonicMs() - started).toBeLessThan(25_100);
  });

  it('asks again while the quorum is lost', async () => {
    await joiner.listen();
    group.failure = new SwarmError(Code.UNKNOWN, RAFT_TEXTS.lostQuorum);
    world.clock.setTimer(3_000, () => {
      group.failure = undefined;
    });
    expect(await ask([leader.addr])).toMatchObject({ raftId: 2n });
  });

  it('does not repeat what was refused', async () => {
    expect(await ask([leader.addr])).toMatchObject({ code: Code.UNKNOWN, details: { kind: NOT_JOINED } });
    expect(world.clock.monotonicMs()).toBeLessThan(100);
  });

  it.each([Code.UNAVAILABLE, Code.DEADLINE_EXCEEDED])(
    'does not repeat an address refused with code %i',
    async (code) => {
      await joiner.listen();
      group.failure = new SwarmError(code, `${RAFT_TEXTS.joinerUnreachable}: rpc error`);
      expect(await ask([leader.addr])).toMatchObject({ message: group.failure.message, details: { kind: NOT_JOINED } });
      expect(group.asked).toHaveLength(1);
    },
  );

  it('must know its own address and some manager', async () => {
    expect(await ask([leader.addr], '')).toMatchObject({ code: Code.INVALID_ARGUMENT });
    expect(await ask([])).toMatchObject({ code: Code.INVALID_ARGUMENT });
  });

  it('stops when it is told to', async () => {
    const life = new AbortController();
    world.clock.setTimer(1_200, () => life.abort(new SwarmError(Code.CANCELED, 'enough')));
    expect(await ask(['10.0.0.9:2377'], joiner.addr, life.signal)).toMatchObject({ message: 'enough' });
  });
});

function health(check: Parameters<typeof bindService<typeof Health>>[1]['check']): BoundService {
  return bindService(Health, check === undefined ? {} : { check });
}
