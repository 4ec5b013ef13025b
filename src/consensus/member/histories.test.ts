import { describe, expect, it } from 'vitest';

import { SILENT_LOGGER } from '../../base/index.js';
import { EntryType, message, MessageType, type Entry } from '../../raft/index.js';
import { Histories } from './histories.js';
import { messageContradicts, reportContradicts, reportOf, rulesOut, type History } from './history.js';

/** A log as the terms of its entries. Those before the bar are committed. */
function log(text: string, data = 0): History & { readonly entries: Entry[] } {
  const entries = Array.from(text.replace('|', ''), (term, at) => ({
    Type: EntryType.EntryNormal,
    Index: BigInt(at + 1),
    Term: BigInt(term),
    Data: Uint8Array.of(data),
  }));
  const idAt = (index: number) => ({ index: BigInt(index), term: entries[index - 1]?.Term ?? 0n });
  const [committed, last] = [idAt(text.indexOf('|')), idAt(entries.length)];
  const entryAt = (index: bigint) => entries[Number(index) - 1];
  return { term: last.term, isLeader: false, committed, last, entryAt, entries };
}

const append = ({ term, committed, entries }: ReturnType<typeof log>) =>
  message(MessageType.MsgApp, { from: 2n, term, commit: committed.index, entries });

it.each([
  ['lags', '1122|', log('11|'), false],
  ['is ahead', '11|', log('1122|'), false],
  ['is empty', '11|', log('|'), false],
  ['replaces uncommitted entries', '1|111', log('12|'), false],
  ['is that of a deposed leader', '13|', log('1|22'), false],
  ['has a later term at a committed index', '1111|', log('12|'), true],
  ['has an earlier term after the commit', '12|', log('1111|'), true],
  ['has another term at an earlier index', '1113|', log('12|'), true],
  ['has other data in the same term', '122|', log('12|', 1), true],
])('judges a log that %s, by its report and by its append', (_, own, other, contradicts) => {
  expect(reportContradicts(log(own), reportOf(other))).toBe(contradicts);
  expect(messageContradicts(log(own), append(other))).toBe(contradicts);
});

it.each([
  ['lacks a reported commit', '11|', '11|', ['1111|'], true],
  ['has a later term, but no commit in it', '1|2', '1|', ['1111|'], true],
  ['has replaced the reported commit, as has the voter', '1|2', '1|2', ['1111|'], false],
  ['belongs to one of two reported histories', '12|', '1|', ['1111|', '12|'], false],
])('judges a candidate that %s', (_, candidate, voter, others, isRuledOut) => {
  const { index, term } = log(candidate).last;
  const reports = new Map(others.map((text, at) => [BigInt(at), reportOf(log(text))]));
  const request = message(MessageType.MsgVote, { term: 9n, logTerm: term, index });
  expect(rulesOut(log(voter), reports, request)).toBe(isRuledOut);
});

describe('a leader of another history', () => {
  const heartbeat = message(MessageType.MsgHeartbeat, { from: 2n, term: 2n });
  function meet(leader: string, isMember = true): Histories {
    const deps = { log: SILENT_LOGGER, own: () => log('1111|'), isMember: () => isMember, joinedCount: () => 3 };
    const histories = new Histories(10, deps);
    expect(histories.judge(append(log(leader)))).toBe('ignore');
    return histories;
  }

  it.each([
    ['wins if it stays in office', '12|', false, ['ignore', 'outvoted']],
    ['must first show a commit of its term', '1|2', false, ['ignore', 'ask']],
    ['stops no member that has a leader of its own', '12|', true, ['ignore']],
  ])('%s', (_, leader, hasLeader, expected) => {
    const histories = meet(leader);
    const verdicts = Array.from({ length: 60 }, () => {
      histories.tick(hasLeader);
      return histories.judge(heartbeat);
    });
    expect([...new Set(verdicts)]).toEqual(expected);
  });

  it.each([
    ['has joined since', false, 0, 'set-back'],
    ['knows of later joins', true, 5, 'set-back'],
    ['knows of no other joins', true, 3, 'ignore'],
    ['has missed joins', true, 2, 'ignore'],
  ])('that %s meets a member with a leader of its own', (_, isMember, joinedCount, verdict) => {
    const histories = meet('12|', isMember);
    if (isMember) histories.answered(2n, { ...reportOf(log('12|')), joinedCount }, false);
    const verdicts = Array.from({ length: 51 }, () => {
      histories.tick(true);
      return histories.judge(heartbeat);
    });
    expect(verdicts.at(-1)).toBe(verdict);
  });

  it('does not win by heartbeats that arrive late and at once', () => {
    const histories = meet('12|');
    for (let i = 0; i < 60; i++) histories.tick(false);
    for (let i = 0; i < 60; i++) expect(histories.judge(heartbeat)).toBe('ignore');
  });

  it('is followed again after it has restarted with a log that fits', () => {
    const histories = meet('12|');
    histories.answered(2n, reportOf(log('11|')), true);
    expect(histories.judge(heartbeat)).toBe('take');
  });

  it('is told no commit that it would hold against its own candidates, if it is an older release', () => {
    expect(meet('12|').answer(2n, undefined)).toMatchObject({ committedIndex: 0n, committedTerm: 0n, lastTerm: 0n });
  });
});
