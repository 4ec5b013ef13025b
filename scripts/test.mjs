// Runs the tests that this machine supports: `npm test`, or `npm test -- unit|e2e [vitest options]`.
// Without options, it leaves the slow variants of end-to-end tests to `npm run test:all`.
// Slow groups run only when they are named: `npm run test:kernel`, `test:machine`, `test:soak` and `test:vm`.
import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { fileURLToPath } from 'node:url';

import { onInterrupt, runChild } from './children.mjs';
import { installCondaPrograms } from './conda-programs.mjs';
import { installEmulatorAndKernel, installSystemPackages, installVirtualMachines } from './system-packages.mjs';

const root = fileURLToPath(new URL('..', import.meta.url));
/** The Node.js for the programs: the one from npm if it exists for this machine. */
const NODE = [`${root}node_modules/.bin/node`].find((path) => existsSync(path)) ?? process.execPath;
const IS_LINUX = process.platform === 'linux';
const DEFAULT_PROJECTS = IS_LINUX ? ['unit', 'e2e'] : ['unit'];
/** Their unit tests use the real machine, and what only Linux has. */
const FOR_LINUX = ['src/executors', 'src/platform', 'src/cli/swarmd'];
/** Durations in minutes, measured on two cores. The user sees them at the start. */
const MINUTES = { unit: 6, e2e: 29, kernel: 20, machine: 45, soak: 32, vm: 35 };
const SHORT_MINUTES = 25;
const SLOWEST_SHOWN = 10;
const SKIPPED = ['pending', 'skipped', 'todo'];
/** CI may skip these end-to-end tests, because no machine has both kernels. */
const FOR_ONE_KERNEL = / on a kernel with(out)? ESP$/;

const given = process.argv.slice(2);
const projects = Object.hasOwn(MINUTES, given[0]) ? [given.shift()] : DEFAULT_PROJECTS;
const isShort = process.argv.length === 2;
if (given[0] === 'all') given.shift();
const minutes = isShort && IS_LINUX ? SHORT_MINUTES : projects.reduce((sum, project) => sum + MINUTES[project], 0);
process.stdout.write(`${projects.join(' and ')} tests: up to ${minutes} minutes on two cores\n`);
if (!IS_LINUX)
  process.stdout.write(`skipped, since they need Linux: end-to-end tests, and those in ${FOR_LINUX.join(', ')}\n`);
if (projects.some((project) => ['e2e', 'machine', 'soak', 'vm'].includes(project)))
  await installSystemPackages(isShort);
if (projects.some((project) => ['e2e', 'machine', 'vm'].includes(project))) await installCondaPrograms(isShort);
if (projects.includes('kernel')) await installEmulatorAndKernel();
if (projects.includes('vm')) await installVirtualMachines();
process.exitCode = await runTests();

async function runTests() {
  const directories = projects.map(() => mkdtempSync('/tmp/swk-'));
  const cleanUp = () => Promise.all(directories.map(removeRemains));
  onInterrupt(cleanUp);
  try {
    // Run them one after the other: in parallel, they compete for processor caches and take 50% more processor time.
    const results = [];
    for (const [at, project] of projects.entries()) results.push(...(await vitest(project, directories[at])));
    return summarize(results);
  } finally {
    await cleanUp();
  }
}

/**
 * Runs the tests of a project and returns the results per file. If vitest fails without a failed file, the list has an
 * additional entry for that. The tests create everything in `directory`, so that it can be found and removed. Its path
 * is short, because sockets need that.
 */
async function vitest(project, directory) {
  const report = `${directory}.json`;
  const options = ['--project', project, '--reporter=default', '--reporter=json', `--outputFile.json=${report}`];
  if (isShort && project === 'e2e') options.push('--tags-filter=!long');
  if (!IS_LINUX) options.push(...FOR_LINUX.map((folder) => `--exclude=${folder}/**`));
  const { status } = await runChild(
    NODE,
    [`${root}node_modules/vitest/vitest.mjs`, 'run', '--passWithNoTests', ...options, ...given],
    {
      cwd: root,
      stdio: ['ignore', 'inherit', 'inherit'],
      env: { ...process.env, SWARMKIT_BUILT: '1', SWARMKIT_E2E_DIR: directory, TMPDIR: directory },
    },
  );
  const files = existsSync(report) ? JSON.parse(readFileSync(report, 'utf8')).testResults : [];
  const isExplained = status === 0 || files.some((file) => file.status === 'failed');
  return isExplained
    ? files
    : [...files, { name: `vitest itself, ${project} (see above)`, status: 'failed', assertionResults: [] }];
}

/** Prints the slowest files, and the totals as the last line. In CI, an end-to-end test that cannot run is a failure. */
function summarize(files) {
  const slowest = files.filter(({ endTime }) => endTime > 0).sort((a, b) => secondsOf(b) - secondsOf(a));
  process.stdout.write('\nslowest files, in seconds:\n');
  for (const file of slowest.slice(0, SLOWEST_SHOWN)) {
    process.stdout.write(`${secondsOf(file).toFixed(1).padStart(7)}  ${file.name.replace(root, '')}\n`);
  }
  const broken = files.filter((file) => file.status === 'failed' && testsThat(['failed'], [file]).length === 0);
  for (const file of broken) process.stdout.write(`failed to run: ${file.name}\n`);
  for (const { fullName } of testsThat(['failed'], files)) process.stdout.write(`failed: ${fullName}\n`);
  const notRun = process.env.CI === 'true' ? testsThat(SKIPPED, files.filter(isEndToEnd)) : [];
  const long = isShort ? testsThat(SKIPPED, files).filter(({ tags }) => tags.includes('long')) : [];
  if (long.length > 0) process.stdout.write(`skipped: ${long.length} slow variants, which npm run test:all runs too\n`);
  const otherKernel = notRun.filter(({ title }) => FOR_ONE_KERNEL.test(title));
  for (const { fullName } of otherKernel) process.stdout.write(`skipped on this kernel: ${fullName}\n`);
  const skippedInCi = notRun.filter((test) => !otherKernel.includes(test) && !long.includes(test));
  for (const { fullName } of skippedInCi) process.stdout.write(`skipped, which CI does not allow: ${fullName}\n`);
  const passed = testsThat(['passed'], files).length;
  const failed = testsThat(['failed'], files).length + broken.length + skippedInCi.length;
  const skipped = testsThat(SKIPPED, files).length - skippedInCi.length;
  process.stdout.write(`\n${passed} passed, ${failed} failed, ${skipped} skipped\n`);
  return failed > 0 || passed === 0 ? 1 : 0;
}

function secondsOf({ startTime, endTime }) {
  return (endTime - startTime) / 1000;
}

function testsThat(statuses, files) {
  return files.flatMap((file) => file.assertionResults.filter(({ status }) => statuses.includes(status)));
}

function isEndToEnd(file) {
  return file.name.startsWith(`${root}test/`);
}

/** Removes what interrupted tests leave behind: engines, mounts, namespaces and control groups. */
async function removeRemains(directory) {
  rmSync(`${directory}.json`, { force: true });
  if (!existsSync(directory)) return;
  if (process.features.typescript) (await import('../test/support/scratch.ts')).sweep(directory);
  rmSync(directory, { recursive: true, force: true });
}
