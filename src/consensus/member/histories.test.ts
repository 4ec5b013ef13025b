import { describe, expect, it } from 'vitest';

import type { LogReport } from '../../api/index.js';
import { SILENT_LOGGER } from '../../base/index.js';
import { EntryType, message, MessageType, NONE, type Entry } from '../../raft/index.js';
import { nextGenerationTerm } from './generation.js';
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
  return { term: last.term, isLeader: false, leaderId: NONE, committed, last, entryAt, entries };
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

/** Member 1 with this log, which has had three members. */
class Judged {
  isStopped = false;
  readonly histories: Histories;

  constructor(own: Partial<History> = {}, isMember = true) {
    this.histories = new Histories(10, {
      log: SILENT_LOGGER,
      own: () => ({ ...log('1111|'), ...own }),
      isMember: () => isMember,
      isAlone: () => false,
      joinedCount: () => 3,
      stop: () => (this.isStopped = true),
    });
  }

  /** Calls `hear` after each tick, until the member stops. Returns the results, each once. */
  pass<T>(ticks: number, hear: () => T): readonly T[] {
    const results = new Set<T>();
    for (let tick = 0; tick < ticks && !this.isStopped; tick++) {
      this.histories.tick();
      results.add(hear());
    }
    return [...results];
  }
}

const FORCED_TERM = nextGenerationTerm(1n, 0);
const LEADS = { isLeader: true, leaderId: 1n };
const FOLLOWS = { leaderId: 3n };

describe('a manager that reports another leader', () => {
  const report = (text: string, more: Partial<LogReport> = {}): LogReport => {
    return { ...reportOf(log(text)), term: log(text).term, leaderId: 2n, joinedCount: 3, ...more };
  };
  const forced = { term: FORCED_TERM, committed: { index: 4n, term: FORCED_TERM } };

  it.each([
    ['wins against a member without a leader', {}, report('12|'), true],
    ['wins against a later leader that has committed nothing', { ...LEADS, term: 3n }, report('12|'), true],
    ['wins with more joins', FOLLOWS, report('12|', { joinedCount: 4 }), true],
    ['wins a tie by its term', FOLLOWS, report('12|'), true],
    ['wins a tie in the same term by its id', LEADS, report('1111|'), true],
    ['loses a tie in the same term by its id', FOLLOWS, report('1111|'), false],
    ['wins with fewer joins if it was forced', LEADS, report('12|', { term: FORCED_TERM, joinedCount: 1 }), true],
    ['loses with more joins against a forced one', { ...LEADS, ...forced }, report('12|', { joinedCount: 9 }), false],
    ['loses with fewer joins, also against a member without a leader', {}, report('12|', { joinedCount: 2 }), false],
    ['does not win without a quorum', LEADS, report('12|', { leaderId: NONE, joinedCount: 4 }), false],
    ['does not win while it gives up', {}, report('12|', { givesUp: true }), false],
    ['wins against a leader that stays, although the logs seem to fit', LEADS, report('11112|'), true],
    ['stops no follower that may only lag', FOLLOWS, report('11112|'), false],
  ])('%s', (_, own, theirs, isStopped) => {
    const [asked, asking] = [new Judged(own, false), new Judged(own)];
    asked.pass(90, () => asked.histories.answer(2n, theirs));
    asking.pass(90, () => asking.histories.answered(2n, theirs, false));
    expect([asked.isStopped, asking.isStopped]).toEqual([isStopped, isStopped]);
  });

  it('hears of no leader that has committed nothing in its term, because that may have no quorum', () => {
    expect(new Judged({ ...LEADS, term: 2n }).histories.report().leaderId).toBe(NONE);
    expect(new Judged(LEADS).histories.report().leaderId).toBe(1n);
  });

  it('stops no leader that was replaced in a partition, and soon learns that', () => {
    const judged = new Judged(LEADS);
    judged.pass(20, () => judged.histories.answer(2n, report('11112|', { joinedCount: 4 })));
    judged.pass(90, () => undefined);
    expect(judged.isStopped).toBe(false);
  });

  it('stops the rest of the losing side, which it may not know', () => {
    const [told, other] = [new Judged(FOLLOWS), new Judged(FOLLOWS)];
    told.pass(60, () => told.histories.answer(2n, report('12|')));
    expect(told.isStopped).toBe(false);
    other.histories.answer(1n, told.histories.report());
    for (const judged of [told, other]) judged.pass(30, () => undefined);
    expect([told.isStopped, other.isStopped]).toEqual([true, true]);
  });

  it('is no outsider while it joins a forced cluster', () => {
    const { histories } = new Judged({ ...FOLLOWS, ...forced }, false);
    histories.answer(2n, report('|', { leaderId: NONE }));
    expect(histories.outsiders).toEqual([]);
  });
});

describe('a stock leader of another history', () => {
  const heartbeat = message(MessageType.MsgHeartbeat, { from: 2n, term: 2n });
  function meet(leader: string, own: Partial<History> = {}, isMember = true): Judged {
    const judged = new Judged(own, isMember);
    expect(judged.histories.judge(append(log(leader)))).toBe('ignore');
    return judged;
  }

  it.each([
    ['wins if it stays in office', '12|', {}, ['ignore'], true],
    ['must first show a commit of its term', '1|2', {}, ['ignore', 'ask'], false],
    ['stops no member that has a leader of its own', '12|', FOLLOWS, ['ignore'], false],
  ])('%s', (_, leader, own, verdicts, isStopped) => {
    const judged = meet(leader, own);
    expect(judged.pass(60, () => judged.histories.judge(heartbeat))).toEqual(verdicts);
    expect(judged.isStopped).toBe(isStopped);
  });

  it.each([
    ['has joined since', false, 0, true],
    ['knows of later joins', true, 5, true],
    ['knows of no other joins', true, 3, false],
    ['has missed joins', true, 2, false],
  ])('that %s meets a member with a leader of its own', (_, isMember, joinedCount, isStopped) => {
    const judged = meet('12|', FOLLOWS, isMember);
    if (isMember) judged.histories.answered(2n, { ...reportOf(log('12|')), joinedCount }, false);
    judged.pass(51, () => judged.histories.judge(heartbeat));
    expect(judged.isStopped).toBe(isStopped);
  });

  it('is noticed by nothing but a heartbeat in the term of another leader', () => {
    const { histories } = new Judged(LEADS, false);
    expect(histories.judge({ ...heartbeat, term: 1n })).toBe('ignore');
    expect(histories.outsiders).toEqual([2n]);
  });

  it('never stops a forced cluster, and gets no answer from which it would take the term', () => {
    const judged = meet('11112|', { ...LEADS, term: FORCED_TERM }, false);
    expect(judged.pass(200, () => judged.histories.judge(heartbeat))).toEqual(['ignore']);
    expect([judged.isStopped, judged.histories.outsiders]).toEqual([false, [2n]]);
    judged.pass(51, () => undefined);
    expect(judged.histories.outsiders).toEqual([]);
  });

  it('does not win by heartbeats that arrive late and at once', () => {
    const judged = meet('12|');
    judged.pass(60, () => undefined);
    for (let i = 0; i < 60; i++) judged.histories.judge(heartbeat);
    expect(judged.isStopped).toBe(false);
  });

  it('is followed again after it has restarted with a log that fits', () => {
    const { histories } = meet('12|');
    histories.answered(2n, reportOf(log('11|')), true);
    expect(histories.judge(heartbeat)).toBe('take');
  });

  it('is told no commit that it would hold against its own candidates', () => {
    const told = meet('12|').histories.answer(2n, undefined);
    expect(told).toMatchObject({ committedIndex: 0n, committedTerm: 0n, lastTerm: 0n });
    expect(meet('12|', {}, false).histories.answer(2n, reportOf(log('12|')))).toBeUndefined();
  });
});
