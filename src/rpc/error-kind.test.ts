import type { IncomingHttpHeaders } from 'node:http2';

import { expect, it } from 'vitest';

import { Code, SwarmError } from '../base/index.js';
import { isLostLeadership, lostLeadership, RAFT_TEXTS } from '../consensus/group/index.js';
import { readStatus, statusTrailers } from '../platform/rpc/status.js';
import { errorOfKind, isErrorOfKind } from './error-kind.js';

const received = (error: SwarmError) => readStatus(statusTrailers(error) as IncomingHttpHeaders)?.error;

it('goes by the kind that the peer has sent, whatever the text quotes', () => {
  const error = received(errorOfKind('joiner-unreachable', Code.UNKNOWN, RAFT_TEXTS.lostQuorum));
  expect([isErrorOfKind(error, 'joiner-unreachable'), isErrorOfKind(error, 'no-leader')]).toEqual([true, false]);
});

it.each([
  [RAFT_TEXTS.lostQuorum, true],
  [RAFT_TEXTS.noLeader, true],
  [RAFT_TEXTS.lostLeadership, true],
  ['service leaderboard not found', false],
])('goes by the text of a stock peer: %s', (text, expected) => {
  expect(isErrorOfKind(received(new SwarmError(Code.UNKNOWN, text)), 'no-leader')).toBe(expected);
});

it("does not take another manager's lost leadership for its own", () => {
  expect(isLostLeadership(received(lostLeadership()))).toBe(false);
});
