import { describe, expect, it } from 'vitest';

import { measurementsOf, mergeDurations } from './durations.mjs';
import { FAILED_RUN } from './reporter.mjs';
import { resultOf } from './result.test-helper.js';
import { summarize } from './results.mjs';

describe('the summary', () => {
  const summary = (results: readonly object[], options = {}) => summarize(results, { notes: [], ...options });

  it('has a line for each reason of a skip, says of which files nothing ran, and ends with the totals', () => {
    const skipped = (reason: string) => ({ name: 'x', state: 'skipped', reason });
    const results = [
      { ...resultOf('test/a', 'passed'), tests: [{ name: 'y', state: 'passed' }, skipped('needs git')] },
      { ...resultOf('test/b'), tests: [skipped('needs git\nneeds restic'), skipped('needs git')] },
    ];
    const { text, hasPassed } = summary(results, { notes: ['not run: c'] });
    expect(text.split('\n').slice(-5)).toEqual([
      'not run: c',
      'skipped (needs git): a (1), b (all 2)',
      'skipped (needs restic): b (1)',
      '',
      '1 passed, 0 failed, 3 skipped',
    ]);
    expect(hasPassed).toBe(true);
  });

  it('ends with the causes of failures, but not with pages of them', () => {
    const error = `no space left\n${'{}\n'.repeat(1_000)}`;
    const { text } = summary([
      { ...resultOf('a'), state: 'failed', error: 'dockerd has ended' },
      { ...resultOf('b', 'failed'), tests: [{ name: 'x', state: 'failed', error }] },
    ]);
    expect(text).toMatch(/: a\n +dockerd has ended\nfailed: b > x\n +no space left(\n +\{\}){5}\n\n0 passed, 2 failed/);
  });

  it('counts a test that cannot run as a failure only in CI', () => {
    const results = [resultOf('test/a', 'passed', 'skipped')];
    expect(summary(results).text).toMatch(/1 passed, 0 failed, 1 skipped$/);
    expect(summary(results, { isStrict: true }).text).toMatch(/1 passed, 1 failed, 0 skipped$/);
  });

  it('fails without a test, after a failed hook, and after an error outside the tests', () => {
    const [good, broken] = [resultOf('a', 'passed'), { ...resultOf('b', 'skipped'), state: 'failed' }];
    for (const results of [[], [good, broken], [good, FAILED_RUN]]) expect(summary(results).hasPassed).toBe(false);
  });
});

it('a stored duration is lowered only by a complete run, and is dropped with its file', () => {
  const stored = { complete: 90, partial: 90, grown: 5, failed: 90, removed: 90 };
  const results = [
    ...['complete', 'added'].map((file) => resultOf(file, 'passed')),
    ...['partial', 'grown', 'unknown'].map((file) => resultOf(file, 'passed', 'skipped')),
    resultOf('failed', 'failed'),
  ];
  const merged = mergeDurations(
    stored,
    measurementsOf(results),
    results.map(({ file }) => file),
  );
  expect(merged).toEqual({ complete: 20, added: 20, partial: 90, grown: 20, failed: 90 });
});
