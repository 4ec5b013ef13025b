import { describe, expect, it } from 'vitest';

import { pendingFiles, pendingParts, report, runParts } from './release.mjs';
import { FAILED_RUN } from './reporter.mjs';
import { resultOf } from './result.test-helper.js';

const PARTS = ['unit', 'e2e', 'soak'];

/** Returns the parts that it has started. */
async function attempt(log: object[], commit: string, { fails = '', stopsIn = '', checkout = commit } = {}) {
  const started: string[] = [];
  await runParts(pendingParts(PARTS, log, commit), commit, {
    run: async (part: string) => {
      started.push(part);
      if (part === stopsIn) throw new Error('interrupted');
      return part !== fails;
    },
    append: (entry: object) => log.push(entry),
    currentCommit: () => checkout,
    nowMs: () => started.length * 60_000,
  });
  return started;
}

describe('the tests for a release', () => {
  it('resume with the part that was interrupted', async () => {
    const log: object[] = [];
    await expect(attempt(log, 'a', { stopsIn: 'e2e' })).rejects.toThrow('interrupted');
    expect(report(PARTS, log, 'a').split('\n')).toEqual([
      'unit     passed      1 min',
      'e2e      unfinished',
      'soak     not run',
      '1 of 3 parts have passed on a',
    ]);
    expect(await attempt(log, 'a')).toEqual(['e2e', 'soak']);
    expect(await attempt(log, 'a')).toEqual([]);
  });

  it('continue after a failure, and do not hide it when a second attempt passes', async () => {
    const log: object[] = [];
    expect(await attempt(log, 'a', { fails: 'unit' })).toEqual(PARTS);
    expect(await attempt(log, 'a')).toEqual(['unit']);
    expect(report(PARTS, log, 'a')).toContain('unit     passed      1 min, attempt 2, has also failed on this commit');
  });

  it('start again on another commit, and name the one on which a part has passed', async () => {
    const log: object[] = [];
    await attempt(log, 'a');
    expect(await attempt(log, 'b', { fails: 'soak' })).toEqual(PARTS);
    expect(report(PARTS, log, 'b')).toContain('soak     failed      1 min, last passed on a');
  });

  it('count nothing that ran while the checkout changed', async () => {
    const log: object[] = [];
    await expect(attempt(log, 'a', { checkout: 'a.changed' })).rejects.toThrow('has changed during unit');
    expect(pendingParts(PARTS, log, 'a')).toEqual(PARTS);
  });

  it('resume a part with the files that have failed, skipped something, or not run', () => {
    const results = [resultOf('a', 'passed'), resultOf('b', 'failed'), resultOf('c', 'passed', 'skipped')];
    expect(pendingFiles(['a', 'b', 'c', 'd'], results)).toEqual(['b', 'c', 'd']);
    expect(pendingFiles(['a', 'b', 'c'], [...results, resultOf('b', 'passed')])).toEqual(['c']);
  });

  it('repeat all files after a failure that none of them explains', () => {
    expect(pendingFiles(['a', 'b'], [resultOf('a', 'passed'), FAILED_RUN])).toEqual(['a', 'b']);
    expect(pendingFiles(['a'], [resultOf('a', 'passed')])).toEqual(['a']);
  });
});
