import { existsSync, mkdtempSync, rmSync } from 'node:fs';

import { onInterrupt, runChild } from '../children.mjs';
import { root, say } from '../steps.mjs';
import { FAILED_RUN } from './reporter.mjs';
import { readLines } from './results.mjs';

/** The Node.js for the programs: the one from npm if it exists for this machine. */
const NODE = [`${root}node_modules/.bin/node`].find((path) => existsSync(path)) ?? process.execPath;

const PROGRESS_PERIOD_MS = 60_000;

/**
 * Runs the tests of a project, removes all that they have left behind, and returns the result of each file. A quiet run
 * prints only its progress and its failures.
 */
export async function runVitest(project, args, env = {}, isQuiet = false) {
  // The tests create everything here. The path is short, because sockets need that.
  const directory = mkdtempSync('/tmp/swk-');
  const report = `${directory}.json`;
  onInterrupt(() => removeRemains(directory));
  const reporters = [`--reporter=${root}scripts/testing/reporter.mjs`];
  if (!args.some((arg) => arg.startsWith('--reporter')))
    reporters.push(`--reporter=${isQuiet ? 'minimal' : 'default'}`);
  const own = { SWARMKIT_BUILT: '1', SWARMKIT_E2E_DIR: directory, TMPDIR: directory, TEST_REPORT: report };
  const showProgress = () => say(`${project} tests: ${readLines(report).length} files have ended`);
  const progress = isQuiet ? setInterval(showProgress, PROGRESS_PERIOD_MS) : undefined;
  try {
    const { status } = await runChild(
      NODE,
      [
        `${root}node_modules/vitest/vitest.mjs`,
        'run',
        '--passWithNoTests',
        '--project',
        project,
        ...reporters,
        ...args,
      ],
      { cwd: root, stdio: ['ignore', 'inherit', 'inherit'], env: { ...process.env, ...env, ...own } },
    );
    const results = readLines(report);
    return status === 0 || results.some(({ state }) => state === 'failed') ? results : [...results, FAILED_RUN];
  } finally {
    clearInterval(progress);
    await removeRemains(directory);
  }
}

/** Removes what interrupted tests leave behind: engines, mounts, namespaces and control groups. */
async function removeRemains(directory) {
  rmSync(`${directory}.json`, { force: true });
  if (!existsSync(directory)) return;
  if (process.features.typescript) (await import('../../test/support/runner/scratch.ts')).sweep(directory);
  rmSync(directory, { recursive: true, force: true });
}
