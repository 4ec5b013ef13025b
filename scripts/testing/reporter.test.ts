import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';

import { expect, it, onTestFinished, vi } from 'vitest';

import { pendingFiles } from './release.mjs';
import Reporter, { FAILED_RUN } from './reporter.mjs';
import { readLines } from './results.mjs';

const FILES = ['a', 'b', 'c'];

it.each([
  ['the file that has thrown it', { VITEST_TEST_PATH: '/project/b' }, ['b']],
  ['all files if none has thrown it', {}, FILES],
])('an unhandled error fails the run, and the next one repeats %s', (_name, error, repeated) => {
  const directory = mkdtempSync(`${tmpdir()}/reporter-`);
  onTestFinished(() => {
    vi.unstubAllEnvs();
    rmSync(directory, { recursive: true });
  });
  vi.stubEnv('TEST_REPORT', `${directory}/report`);
  vi.stubEnv('TEST_JOURNAL', `${directory}/journal`);
  const pending = () => pendingFiles(FILES, readLines(`${directory}/journal`));
  const reporter = new Reporter();
  reporter.onInit({ config: { root: '/project' }, state: { getUnhandledErrors: () => [error] } });
  const passed = {
    children: { allTests: () => [], allSuites: () => [] },
    errors: () => [],
    diagnostic: () => ({ duration: 1 }),
    state: () => 'passed',
  };
  for (const relativeModuleId of FILES) reporter.onTestModuleEnd({ ...passed, relativeModuleId });
  expect(pending()).toEqual(repeated);
  reporter.onTestRunEnd([], [error]);
  expect(pending()).toEqual(repeated);
  expect(readLines(`${directory}/report`)).toContainEqual(FAILED_RUN);
});
