import { create } from '@bufbuild/protobuf';
import { beforeEach, describe, expect, it } from 'vitest';

import {
  durationFromMs,
  ExaminationSchema,
  Operator,
  Paths,
  timestampFromMs,
  type Examination,
} from '../../../api/index.js';
import { Code, SwarmError } from '../../../base/index.js';
import { bindService, type BoundService } from '../../../rpc/index.js';
import { TestWorld } from '../world.test-helper.js';

const DAY_MS = 86_400_000;

let world: TestWorld;
beforeEach(() => {
  world = new TestWorld();
});

function manager(id: number, of: number, role = 'follower'): Examination {
  const nowMs = world.clock.nowMs();
  return create(ExaminationSchema, {
    nodeId: `node${id}`,
    addr: `10.0.0.${id}:2377`,
    version: '1.0.0',
    raftId: BigInt(id),
    role,
    leaderId: 1n,
    term: 4n,
    committedIndex: 812n,
    appliedIndex: 812n,
    certificateBegins: timestampFromMs(nowMs - DAY_MS),
    certificateExpires: timestampFromMs(nowMs + 89.5 * DAY_MS),
    rootExpires: timestampFromMs(nowMs + 7_000 * DAY_MS),
    diskSyncs: 40n,
    diskSyncMedian: durationFromMs(2.51),
    diskSyncMax: durationFromMs(19),
    diskFreeBytes: 20n << 30n,
    loopDelayMax: durationFromMs(11),
    nodes: { total: 4 },
    seen: Array.from({ length: of }, (_, at) => ({
      raftId: BigInt(at + 1),
      nodeId: `node${at + 1}`,
      reachable: at < 2,
      hostname: at === 1 ? 'beta' : '',
    })),
  });
}

const answers = (handlers: Parameters<typeof bindService<typeof Operator>>[1]): BoundService[] => [
  bindService(Operator, handlers),
];

function threeManagers(): void {
  world.extraServices = answers({
    examine: async ({ askMembers }) => {
      expect(askMembers).toBe(true);
      const common = { roundTrip: durationFromMs(1.27), clockDifference: durationFromMs(-2_400) };
      return {
        self: manager(1, 3, 'leader'),
        members: [
          {
            raftId: 2n,
            nodeId: 'node2',
            addr: '10.0.0.2:2377',
            program: 'ours',
            examination: manager(2, 3),
            ...common,
          },
          { raftId: 3n, nodeId: 'node3', addr: '10.0.0.3:2377', program: 'ours', error: 'connection refused' },
        ],
      };
    },
  });
}

describe('cluster doctor', () => {
  it('shows every manager, the problems and their remedies, and exits with 1', async () => {
    threeManagers();
    const { code, out, err } = await world.run('cluster doctor --verbose');
    expect([code, err]).toEqual([1, '']);
    expect(out).toMatchInlineSnapshot(`
      "The swarm needs attention: 3 findings.

      Manager  Address        Program  Role       Term  Committed  Applied  Sees            Round trip  Clock     Sync (worst)    Disk free  Loop   Certificate
      node1    10.0.0.1:2377  swarmd   leader     4     812        812      2/3, not node3                        2.5 ms (19 ms)  20 GiB     11 ms  89 days
      beta     10.0.0.2:2377  swarmd   follower   4     812        812      2/3, not node3  1.3 ms      -2400 ms  2.5 ms (19 ms)  20 GiB     11 ms  89 days
      node3    10.0.0.3:2377  swarmd   no answer
      You asked node1, so round trips and clocks are measured from there.

      Paths between nodes are not checked: this manager or the leader runs stock Docker.
      Inbound and outbound paths of nodes are not checked: the same reason.

      WARNING: 3 managers, 2 reachable: losing one more stops the swarm, since 2020-01-01T00:00:00.000Z (0 s ago)
        why: 2 of 3 must work for anything to be changed
        do:  bring back the managers that do not answer, or replace them:
               swarmctl node add HOST --manager
             or for a worker:
               swarmctl node promote NODE

      WARNING: manager node3 (10.0.0.3:2377) does not answer: connection refused, since 2020-01-01T00:00:00.000Z (0 s ago)
        why: it does not count towards the quorum
        do:  start it, or check the network path to its port
             if its log reports damage or lost entries, run there:
               swarmd recover
             if it is permanently lost:
               swarmctl node demote node3
             then:
               swarmctl node rm --force node3

      WARNING: the clock of manager beta (10.0.0.2:2377) is 2.4 s behind, since 2020-01-01T00:00:00.000Z (0 s ago)
        why: timestamps of tasks and logs are wrong, and with a skew of an hour or more certificates are refused
        do:  on that machine:
               timedatectl set-ntp true
      "
    `);
  });

  it('prints the same as JSON', async () => {
    threeManagers();
    const { code, out } = await world.run('cluster doctor --json');
    expect(code).toBe(1);
    const { healthy, findings, examination } = JSON.parse(out) as {
      healthy: boolean;
      findings: { code: string }[];
      examination: unknown;
    };
    expect(healthy).toBe(false);
    expect(findings.map((finding) => finding.code)).toEqual(['no-margin', 'manager-unreachable', 'clock-difference']);
    expect(examination).toMatchObject({ self: { nodeId: 'node1', diskSyncMax: '0.019s' } });
  });

  it('exits with 0 if there are only notes', async () => {
    world.extraServices = answers({ examine: async () => ({ self: manager(1, 1, 'leader') }) });
    const { code, out } = await world.run('cluster doctor');
    expect(code).toBe(0);
    expect(out).toContain('Note: 1 manager: losing it stops the swarm');
    expect(out).toContain('The swarm is healthy.');
  });

  it('has at most six lines for a healthy swarm, however many notes there are', async () => {
    const notes = ['a', 'b', 'c', 'd', 'e'].map((id) => ({ id, code: 'path-lossy', severity: 'note', what: id }));
    world.extraServices = [
      ...answers({ examine: async () => ({ self: manager(1, 1, 'leader') }) }),
      bindService(Paths, { checkPaths: async () => ({ nodes: 4, checked: 12, findings: notes }) }),
    ];
    const lines = (await world.run('cluster doctor')).out.trimEnd().split('\n');
    expect(lines).toHaveLength(6);
    expect(lines[0]).toBe('The swarm is healthy.');
    expect(lines[5]).toBe('For details and 3 more notes: swarmctl cluster doctor --verbose');
  });

  it('fits a terminal', async () => {
    threeManagers();
    world.terminal.columns = 60;
    const { out } = await world.run('cluster doctor --verbose');
    const heading = out.split('\n')[2] ?? '';
    expect(heading.length).toBeLessThanOrEqual(60);
    expect(heading).toContain('Manager');
  });

  it('exits with 2 if it cannot reach a manager', async () => {
    world.extraServices = answers({ examine: () => Promise.reject(new SwarmError(Code.UNAVAILABLE, 'gone')) });
    world.socketProblem = { cause: 'no such file', isDenied: false };
    expect(await world.run('cluster doctor')).toMatchObject({
      code: 2,
      out: '',
      err: expect.stringContaining('no manager listens'),
    });
    world.extraServices = [];
    expect(await world.run('cluster doctor')).toMatchObject({ code: 2, out: '' });
    expect(await world.run('cluster inspect nonsense')).toMatchObject({ code: 1 });
  });
});
