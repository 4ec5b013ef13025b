import { writeFileSync } from 'node:fs';

import { expect, it } from 'vitest';

import { randomInt } from '../base/index.js';
import { SeededRandom } from '../sim/random.js';
import { bytes, storageOf, TestGroup, TestMember } from './group.test-helper.js';
import { ConfChangeType, isConfChangeEntry, NO_BYTES, type TraceEvent, type Tracer } from './index.js';

const VOTERS = [1n, 2n, 3n];

const MESSAGES = ['AppendEntriesRequest', 'AppendEntriesResponse', 'RequestVoteRequest', 'RequestVoteResponse'];
/** All steps of the specification except the two for snapshots, which it treats as appended entries. */
const STEPS = MESSAGES.flatMap((name) => [`Send${name}`, `Receive${name}`]).concat(
  ['InitState', 'BecomeFollower', 'BecomeCandidate', 'BecomeLeader', 'Replicate', 'Commit', 'Ready'],
  ['ChangeConf', 'ApplyConfChange'],
);

function tracedGroup(): { readonly group: TestGroup; readonly events: TraceEvent[]; readonly tracer: Tracer } {
  const events: TraceEvent[] = [];
  const tracer = (event: TraceEvent): void => void events.push(event);
  const members = VOTERS.map((id) => new TestMember(id, storageOf({ voters: VOTERS }), {}, { tracer }));
  return { group: new TestGroup(members), events, tracer };
}

it('the trace contains each step of an election and of the replication after it', () => {
  const { group, events } = tracedGroup();
  expect(events.map(({ nid, name }) => `${nid} ${name}`)).toEqual(
    VOTERS.flatMap((id) => [`${id} InitState`, `${id} ApplyConfChange`, `${id} BecomeFollower`]),
  );
  expect(events[1]?.prop).toEqual({ cc: { newconf: ['1', '2', '3'] } });
  events.length = 0;
  group.elect(1n);
  expect(events.filter(({ nid }) => nid === '1').map(({ name }) => name)).toMatchInlineSnapshot(`
    [
      "BecomeCandidate",
      "SendRequestVoteResponse",
      "SendRequestVoteRequest",
      "SendRequestVoteRequest",
      "Ready",
      "ReceiveRequestVoteResponse",
      "ReceiveRequestVoteResponse",
      "BecomeLeader",
      "Replicate",
      "SendAppendEntriesResponse",
      "SendAppendEntriesRequest",
      "SendAppendEntriesRequest",
      "ReceiveRequestVoteResponse",
      "Ready",
      "ReceiveAppendEntriesResponse",
      "Commit",
      "ReceiveAppendEntriesResponse",
      "Commit",
      "SendAppendEntriesRequest",
      "ReceiveAppendEntriesResponse",
      "Commit",
      "SendAppendEntriesRequest",
      "Ready",
      "ReceiveAppendEntriesResponse",
      "ReceiveAppendEntriesResponse",
    ]
  `);
  expect(events.find(({ name }) => name === 'ReceiveRequestVoteRequest')).toMatchInlineSnapshot(`
    {
      "conf": [
        [
          "1",
          "2",
          "3",
        ],
        [],
      ],
      "log": 0,
      "msg": {
        "commit": 0,
        "entries": 0,
        "from": "1",
        "index": 0,
        "logTerm": 0,
        "reject": false,
        "rejectHint": 0,
        "term": 1,
        "to": "2",
        "type": "MsgVote",
        "vote": "0",
      },
      "name": "ReceiveRequestVoteRequest",
      "nid": "2",
      "role": "StateFollower",
      "state": {
        "commit": 0,
        "term": 0,
        "vote": "0",
      },
    }
  `);
});

/** The trace of a group that loses messages and changes its leaders and members. */
function troubledTrace(seed: number, rounds: number): readonly TraceEvent[] {
  const { group, events, tracer } = tracedGroup();
  const random = new SeededRandom(seed);
  const pick = (): TestMember => group.member(BigInt(randomInt(random, group.members.size) + 1));
  group.isLost = () => randomInt(random, 10) === 0;
  const newcomer = new TestMember(4n, storageOf({ voters: VOTERS }), {}, { tracer });
  group.members.set(newcomer.id, newcomer);
  for (let round = 0; round < rounds; round++) {
    const choice = randomInt(random, 10);
    if (choice === 0) group.elect(pick().id);
    else if (choice < 3) for (const { node } of group.members.values()) node.tick();
    else if (choice === 3) changeMembers(group, newcomer);
    else pick().node.propose(bytes(`${round}`));
    group.settle();
  }
  return events;
}

/**
 * Makes the leader, if there is one, add or remove the new member. The specification has no changes without effect, and
 * keeps a removed member's log. So the member is added only once.
 */
function changeMembers(group: TestGroup, newcomer: TestMember): void {
  const leader = [...group.members.values()].find(({ node }) => node.basicStatus().role === 'leader');
  const isIn = leader?.node.status().configuration.voters.incoming.has(newcomer.id) === true;
  const wasIn = newcomer.applied.some(isConfChangeEntry);
  if (wasIn && !isIn) return;
  const type = isIn ? ConfChangeType.ConfChangeRemoveNode : ConfChangeType.ConfChangeAddNode;
  leader?.node.proposeConfChange({ type, nodeId: newcomer.id, id: 0n, context: NO_BYTES });
}

// RAFT_TRACE=FILE saves the trace for the model checker (docs/internals/testing.md).
it('the trace contains only step names of the specification', () => {
  const events = troubledTrace(Number(process.env['SIM_SEED'] ?? 1), 40);

  const file = process.env['RAFT_TRACE'];
  if (file !== undefined) {
    writeFileSync(file, events.map((event) => `${JSON.stringify({ tag: 'trace', event })}\n`).join(''));
  }
  expect(STEPS).toEqual(expect.arrayContaining(events.map(({ name }) => name)));
});
