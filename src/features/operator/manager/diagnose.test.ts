import { create, type MessageInitShape } from '@bufbuild/protobuf';
import { describe, expect, it } from 'vitest';

import {
  durationFromMs,
  ExamineResponseSchema,
  timestampFromMs,
  type ExaminationSchema,
  type ExamineResponse,
  type MemberExaminationSchema,
} from '../../../api/index.js';
import { diagnose } from './diagnose.js';

const NOW_MS = Date.UTC(2030, 0, 1);
const DAY_MS = 86_400_000;
const GIB = 2n ** 30n;

type Said = Exclude<MessageInitShape<typeof ExaminationSchema>, { $typeName: string }>;
type Asked = Exclude<MessageInitShape<typeof MemberExaminationSchema>, { $typeName: string }>;

/** The report of a healthy manager about itself. */
function said(id: number, of: number, changes: Said = {}): Said {
  return {
    nodeId: `n${id}`,
    addr: `10.0.0.${id}:2377`,
    version: '1.0.0',
    raftId: BigInt(id),
    role: id === 1 ? 'leader' : 'follower',
    leaderId: 1n,
    term: 4n,
    committedIndex: 5_000n,
    appliedIndex: 5_000n,
    certificateBegins: timestampFromMs(NOW_MS - 10 * DAY_MS),
    certificateExpires: timestampFromMs(NOW_MS + 80 * DAY_MS),
    rootExpires: timestampFromMs(NOW_MS + 5_000 * DAY_MS),
    diskSyncs: 100n,
    diskSyncMedian: durationFromMs(3),
    diskSyncMax: durationFromMs(40),
    diskFreeBytes: 50n * GIB,
    loopDelayMax: durationFromMs(15),
    nodes: { total: 5 },
    seen: Array.from({ length: of }, (_, at) => ({ raftId: BigInt(at + 1), reachable: true, program: 'ours' })),
    ...changes,
  };
}

function ours(id: number, of: number, changes: Said = {}, asked: Asked = {}): Asked {
  return {
    raftId: BigInt(id),
    nodeId: `n${id}`,
    addr: `10.0.0.${id}:2377`,
    program: 'ours',
    examination: said(id, of, changes),
    clockDifference: durationFromMs(12),
    ...asked,
  };
}

function silent(id: number, error = 'connection refused'): Asked {
  return { raftId: BigInt(id), nodeId: `n${id}`, addr: `10.0.0.${id}:2377`, program: 'ours', error };
}

function stock(id: number, asked: Asked = {}): Asked {
  return {
    raftId: BigInt(id),
    nodeId: `n${id}`,
    addr: `10.0.0.${id}:2377`,
    program: 'stock',
    health: 'SERVING',
    ...asked,
  };
}

const response = (self: Said, members: Asked[] = []): ExamineResponse =>
  create(ExamineResponseSchema, { self, members });

/** Three managers. The changes apply to the second one. */
const three = (changes: Said = {}, asked: Asked = {}): ExamineResponse =>
  response(said(1, 3), [ours(2, 3, changes, asked), ours(3, 3)]);

/** The second manager has committed more than the leader has, and has acknowledged `matchIndex`. */
const found = (examined: ExamineResponse): string[] =>
  diagnose(examined, NOW_MS).map(({ severity, code, subject }) =>
    `${severity} ${code} ${subject.split(' ')[0] ?? ''}`.trim(),
  );
const texts = (examined: ExamineResponse): string =>
  diagnose(examined, NOW_MS)
    .map(({ what }) => what)
    .join('\n');

describe('a diagnosis', () => {
  it('names the command that forces a new cluster, and the earlier key that a locked manager may need', () => {
    const self = said(1, 3, { leaderId: 0n, lostQuorum: true, autolock: true, lockedAtRest: true });
    const text = diagnose(response(self, [silent(2), silent(3)]), NOW_MS)
      .map(({ action }) => action)
      .join('\n');
    expect(text).toContain('docker swarm init --force-new-cluster');
    expect(text).toContain('if the key was rotated while it was away');
  });

  it('finds nothing wrong with three managers that are well', () => {
    expect(diagnose(three(), NOW_MS)).toEqual([]);
  });

  it.each<[string, ExamineResponse, string[]]>([
    ['one manager', response(said(1, 1)), ['note single-manager']],
    ['two managers', response(said(1, 2), [ours(2, 2)]), ['warning no-margin', 'warning even-number']],
    [
      'three, one silent',
      response(said(1, 3), [ours(2, 3), silent(3)]),
      ['warning no-margin', 'warning manager-unreachable n3'],
    ],
    [
      'three, two silent',
      response(said(1, 3, { leaderId: 0n, lostQuorum: true }), [silent(2), silent(3)]),
      ['critical quorum-lost', 'warning manager-unreachable n2', 'warning manager-unreachable n3'],
    ],
    ['no leader', response(said(1, 3, { leaderId: 0n }), [ours(2, 3), ours(3, 3)]), ['critical no-leader']],
    [
      'a leader that lost its quorum',
      response(said(1, 3, { lostQuorum: true }), [ours(2, 3), ours(3, 3)]),
      ['critical no-leader'],
    ],
    ['four', response(said(1, 4), [ours(2, 4), ours(3, 4), ours(4, 4)]), ['warning even-number']],
    [
      'five, one silent',
      response(said(1, 5), [ours(2, 5), ours(3, 5), ours(4, 5), silent(5)]),
      ['warning manager-unreachable n5'],
    ],
    [
      'nine',
      response(
        said(1, 9),
        Array.from({ length: 8 }, (_, at) => ours(at + 2, 9)),
      ),
      ['warning too-many-managers'],
    ],
    ['stock ones', response(said(1, 3), [stock(2), stock(3)]), ['note stock-managers']],
    [
      'a stock one without Raft',
      response(said(1, 3), [stock(2, { health: 'NOT_SERVING' }), stock(3)]),
      ['warning no-margin', 'warning manager-unreachable n2', 'note stock-managers'],
    ],
    ['different versions', three({ version: '1.1.0' }), ['note different-versions']],
    [
      'a network with holes',
      three({ seen: [{ raftId: 2n }, { raftId: 1n, reachable: true }, { raftId: 3n, reachable: false }] }),
      ['warning one-sided n2'],
    ],
    ['one that sees no leader', three({ leaderId: 0n, role: 'candidate' }), ['warning hears-no-leader n2']],
    ['different leaders', three({ leaderId: 3n, term: 5n }), ['warning different-leaders']],
    ['one that lags', three({ appliedIndex: 3_999n }), ['warning behind n2']],
    ['one that lags a little', three({ appliedIndex: 4_000n }), []],
    [
      'a certificate near its end',
      three({ certificateExpires: timestampFromMs(NOW_MS + DAY_MS) }),
      ['warning certificate-expires n2'],
    ],
    [
      'a short certificate that is fresh',
      three({
        certificateBegins: timestampFromMs(NOW_MS - 3_600_000),
        certificateExpires: timestampFromMs(NOW_MS + 3_600_000),
      }),
      [],
    ],
    [
      'a certificate that is over',
      three({ certificateExpires: timestampFromMs(NOW_MS - 1) }),
      ['critical certificate-expired n2'],
    ],
    [
      'a root near its end',
      three({ rootExpires: timestampFromMs(NOW_MS + 100 * DAY_MS) }),
      ['warning root-expires n2'],
    ],
    ['a root that is over', three({ rootExpires: timestampFromMs(NOW_MS) }), ['critical root-expired n2']],
    ['a clock that is ahead', three({}, { clockDifference: durationFromMs(501) }), ['warning clock-difference n2']],
    [
      'a clock that is behind',
      three({}, { clockDifference: durationFromMs(-60_000) }),
      ['warning clock-difference n2'],
    ],
    ['clocks that differ little', three({}, { clockDifference: durationFromMs(-500) }), []],
    ['a slow disk', three({ diskSyncMedian: durationFromMs(51) }), ['warning slow-disk n2']],
    ['a disk that hung once', three({ diskSyncMax: durationFromMs(1_001) }), ['warning slow-disk n2']],
    ['a disk never used', three({ diskSyncs: 0n, diskSyncMedian: durationFromMs(51) }), []],
    ['little disk left', three({ diskFreeBytes: GIB - 1n }), ['warning disk-full n2']],
    ['no disk left', three({ diskFreeBytes: GIB / 16n }), ['critical disk-full n2']],
    ['a loop that was held', three({ loopDelayMax: durationFromMs(501) }), ['warning held-up n2']],
    [
      'locked managers',
      response(said(1, 1, { autolock: true, lockedAtRest: true })),
      ['note single-manager', 'note locked'],
    ],
    ['a manager not locked yet', three({ autolock: true }), ['warning lock-differs n2']],
    ['a manager still locked', three({ lockedAtRest: true }), ['warning lock-differs n2']],
    [
      'nodes that are down',
      response(said(1, 1, { nodes: { total: 5, notReady: 1, notReadyNames: ['w'] } })),
      ['warning nodes-not-ready', 'note single-manager'],
    ],
    [
      'nodes that wait for a certificate',
      response(said(1, 1, { nodes: { total: 5, awaitingCertificate: 1, awaitingCertificateNames: ['w'] } })),
      ['warning certificates-not-signed', 'note single-manager'],
    ],
    [
      'a rotation that waits',
      response(
        said(1, 1, { rootRotation: true, nodes: { total: 5, awaitingRotation: 2, awaitingRotationNames: ['w', 'x'] } }),
      ),
      ['warning root-rotation-waits', 'note single-manager'],
    ],
    [
      'a rotation about to end',
      response(said(1, 1, { rootRotation: true })),
      ['note single-manager', 'note root-rotation'],
    ],
  ])('of %s', (_what, examined, expected) => {
    expect(found(examined)).toEqual(expected);
  });

  it('says how many managers may still fail or must come back', () => {
    expect(texts(response(said(1, 3), [ours(2, 3), silent(3)]))).toMatchInlineSnapshot(`
      "3 managers, 2 reachable: losing one more stops the swarm
      manager n3 (10.0.0.3:2377) does not answer: connection refused"
    `);
    expect(texts(response(said(1, 3, { leaderId: 0n }), [silent(2), silent(3)]))).toContain(
      '3 managers, 1 reachable: 1 more must come back before anything can be changed',
    );
    expect(texts(three({}, { clockDifference: durationFromMs(-61_000) }))).toBe(
      'the clock of manager n2 (10.0.0.2:2377) is 61.0 s behind',
    );
    const names = Array.from({ length: 20 }, (_, at) => `w${at}`);
    const nodes = { total: 50, notReady: 25, notReadyNames: names };
    expect(texts(response(said(1, 3, { nodes }), [ours(2, 3), ours(3, 3)]))).toContain('w19 and 5 more');
  });

  it('suggests an action for every finding', () => {
    const all = [
      response(said(1, 3, { leaderId: 0n }), [silent(2), silent(3)]),
      response(said(1, 2, { rootExpires: timestampFromMs(0), diskFreeBytes: 0n }), [ours(2, 2)]),
    ].flatMap((examined) => diagnose(examined, NOW_MS));
    expect(all.length).toBeGreaterThan(5);
    for (const { what, why, action } of all) for (const text of [what, why, action]) expect(text).not.toBe('');
  });

  it('of nothing is empty', () => {
    expect(diagnose(create(ExamineResponseSchema), NOW_MS)).toEqual([]);
  });
});
