import { describe, expect, it } from 'vitest';

import { measurementsOf, mergeDurations } from './durations.mjs';
import { FAILED_RUN } from './reporter.mjs';
import { resultOf } from './result.test-helper.js';
import { summarize } from './results.mjs';

describe('the summary', () => {
  const summary = (results: readonly object[], options = {}) => summarize(results, { notes: [], ...options });

  it('names the files with skipped tests, says of which nothing ran, and ends with the totals', () => {
    const results = [resultOf('test/a', 'passed', 'long'), resultOf('test/b', 'long', 'long')];
    const { text, hasPassed } = summary(results, { isShort: true, isStrict: true, notes: ['not run: c'] });
    expect(text).toMatch(/not run: c\n.*: a \(1\), b \(all 2\)\n\n1 passed, 0 failed, 3 skipped$/);
    expect(hasPassed).toBe(true);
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
    ...['partial', 'grown', 'unknown'].map((file) => resultOf(file, 'passed', 'long')),
    resultOf('failed', 'failed'),
  ];
  const merged = mergeDurations(
    stored,
    measurementsOf(results),
    results.map(({ file }) => file),
  );
  expect(merged).toEqual({ complete: 20, added: 20, partial: 90, grown: 20, failed: 90 });
});
