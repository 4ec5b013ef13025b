import { expect, it } from 'vitest';

import { message, MessageType } from '../../raft/index.js';
import { LossDetector } from './loss-detector.js';

const OWN = { term: 3n, committed: 8n, lastIndex: 10n, voters: 3, hasAlwaysBeenAlone: false };
const heartbeat = (term: bigint, commit: bigint) => message(MessageType.MsgHeartbeat, { term, commit });

it.each([
  ['a heartbeat that commits the whole log', 'take', heartbeat(3n, 10n)],
  ['the first heartbeat of a new leader', 'take', heartbeat(4n, 0n)],
  ['an append to a member that lags', 'take', message(MessageType.MsgApp, { term: 3n, commit: 99n })],
  ['a heartbeat that commits a missing entry', 'lost', heartbeat(3n, 11n)],
  ['a heartbeat that commits entries which a forgotten term may have replaced', 'lost', heartbeat(4n, 9n)],
])('judges %s: %s', (_, verdict, received) => {
  expect(new LossDetector(3n, 10).judge(received, OWN)).toBe(verdict);
});

it('takes the commit index of a new term after an acknowledgement in it', () => {
  const detector = new LossDetector(3n, 10);
  detector.sent(message(MessageType.MsgAppResp, { term: 4n, index: 10n }));
  expect(detector.judge(heartbeat(4n, 10n), OWN)).toBe('take');
});

it('ignores the leader of a group of two, and reports the loss only if that stays in office', () => {
  const [detector, own] = [new LossDetector(3n, 10), { ...OWN, voters: 2 }];
  expect(detector.judge(heartbeat(3n, 11n), own)).toBe('ignore');
  expect(detector.judge(message(MessageType.MsgApp, { term: 3n }), own)).toBe('ignore');
  for (let i = 0; i <= 50; i++) detector.tick();
  expect(detector.judge(heartbeat(4n, 0n), own)).toBe('take');
  expect(detector.judge(heartbeat(3n, 11n), own)).toBe('lost');
});
