// Runs the tests that this machine supports: `npm test -- [quick|journeys|more|all|PROJECT] [vitest options]`.
// Without arguments, it runs the unit tests without the slowest files, and the journeys. `more` adds those files, and
// end-to-end files for the time in E2E_MINUTES. `npm test -- plan` only prints that choice.
import { existsSync, readFileSync } from 'node:fs';

import { isPrivileged } from '../test/support/runner/privileges.ts';
import { git } from './commit.mjs';
import { fail, root } from './steps.mjs';
import { changedPaths, touchedFiles } from './testing/changes.mjs';
import { recordDurations, storedDurations } from './testing/durations.mjs';
import { filesOf, PATTERNS } from './testing/files.mjs';
import { installFor, installForApplications } from './testing/install.mjs';
import { readLines, shortName, summarize } from './testing/results.mjs';
import { DEFAULT_SECONDS, isJourney, selectEndToEnd, selectQuick } from './testing/selection.mjs';
import { runVitest } from './testing/vitest.mjs';

const IS_LINUX = process.platform === 'linux';
/** Their unit tests use the real machine, and what only Linux has. */
const FOR_LINUX = ['src/executors', 'src/platform', 'src/cli/swarmd'];
/** The minutes that the default set takes on two cores. */
const EXPECTED_MINUTES = { unit: 3, journeys: 5 };

const plan = adaptToMachine(planOf(process.argv.slice(2)));
process.stdout.write([...plan.forecast, ...plan.notes].map((note) => `${note}\n`).join(''));
if (process.argv[2] !== 'plan') process.exitCode = (await run(plan)) ? 0 : 1;

/** In the result, `runs` has the arguments of vitest for each project. */
function planOf(args) {
  const [first, ...rest] = args;
  if (first === 'quick') return quickPlan(rest);
  if (first === 'journeys') return { runs: { e2e: [...filesOf('e2e').filter(isJourney), ...rest] }, isShort: true };
  if (first === 'all') return { runs: { unit: rest, e2e: rest }, isQuiet: true };
  if (Object.hasOwn(PATTERNS, first)) return { runs: { [first]: rest } };
  if (first === 'more' || first === 'plan') return budgetPlan(process.env.E2E_MINUTES || '9');
  return first === undefined ? defaultPlan() : { runs: { unit: args, e2e: args } };
}

function splitUnitFiles() {
  return selectQuick({ files: filesOf('unit'), durations: storedDurations(), seconds: DEFAULT_SECONDS });
}

function defaultPlan() {
  const { chosen, omitted } = splitUnitFiles();
  const journeys = filesOf('e2e').filter(isJourney);
  const minutes = EXPECTED_MINUTES.unit + (isPrivileged() ? EXPECTED_MINUTES.journeys : 0);
  const others = filesOf('e2e').length - journeys.length;
  return {
    runs: { unit: chosen, e2e: journeys },
    isShort: true,
    isQuiet: true,
    forecast: [
      `${chosen.length} files of unit tests, and the journeys that this machine can run: about ${minutes} minutes on two cores`,
    ],
    notes: [
      `not run, and not in the totals: ${omitted.length} slow files of unit tests and ${others} end-to-end files; npm run test:all has them`,
    ],
  };
}

function quickPlan(args) {
  const { chosen, omitted } = selectQuick({ files: filesOf('unit'), durations: storedDurations() });
  const notes = [
    `not run, and not in the totals: ${omitted.length} slow files of unit tests, and all end-to-end tests`,
  ];
  return { runs: { unit: [...chosen, ...args] }, seeds: '1', isStrict: false, isQuiet: true, notes };
}

function budgetPlan(text) {
  const minutes = Number(text);
  if (!(minutes >= 0))
    fail(`E2E_MINUTES: "${text}" is not allowed; it is a number of minutes, or 0 for no end-to-end tests`);
  const files = filesOf('e2e');
  const read = (path) => (existsSync(`${root}${path}`) ? readFileSync(`${root}${path}`, 'utf8') : '');
  const touched = touchedFiles(files, readChanges(), read);
  const turn = Number(git('rev-list', '--count', 'HEAD') ?? 0);
  const selection = selectEndToEnd({ files, durations: storedDurations(), minutes, touched, turn });
  const { journeys, changed, rotated, omitted, expectedMinutes } = selection;
  const groups = {
    'run by npm test': journeys,
    'touched by the change': changed,
    'in rotation': rotated,
    'touched, but not run and not in the totals': touched.filter((file) => omitted.includes(file)),
    'others that are not run and not in the totals': omitted.filter((file) => !touched.includes(file)),
  };
  const chosen = [...journeys, ...changed, ...rotated];
  const notes = [
    `E2E_MINUTES=${minutes}: ${chosen.length} of ${files.length} end-to-end files, estimated at ${expectedMinutes} minutes`,
    ...Object.entries(groups)
      .filter(([, group]) => group.length > 0)
      .map(([name, group]) => `  ${name} (${group.length}): ${group.map(shortName).join(', ')}`),
  ];
  // Without any file, vitest would run all of them.
  const runs = Object.entries({ unit: splitUnitFiles().omitted, e2e: [...changed, ...rotated] }).filter(
    ([, some]) => some.length > 0,
  );
  // CI gives both of its runs one journal, so that the last line has the totals of both.
  const earlier = readLines(process.env.TEST_JOURNAL ?? '');
  return { runs: Object.fromEntries(runs), earlier, isQuiet: true, notes };
}

function readChanges() {
  try {
    return changedPaths(git, process.env.E2E_BASE);
  } catch (error) {
    return fail(error.message);
  }
}

function adaptToMachine({ runs, notes = [], seeds = process.env.SIM_SEEDS, ...rest }) {
  const adapted = {
    forecast: [],
    isStrict: process.env.CI === 'true',
    ...rest,
    runs,
    notes: [...notes],
    env: { SIM_SEEDS: seeds },
  };
  if (runs.unit === undefined) return adapted;
  if (seeds !== undefined) adapted.notes.push(`simulators run with SIM_SEEDS=${seeds} instead of their default seeds`);
  if (IS_LINUX) return adapted;
  adapted.notes.push(`not run, since they need Linux: end-to-end tests, and those in ${FOR_LINUX.join(', ')}`);
  return { ...adapted, runs: { unit: [...runs.unit, ...FOR_LINUX.map((folder) => `--exclude=${folder}/**`)] } };
}

async function run({ runs, env, earlier = [], isQuiet, ...options }) {
  // Without privileges, the tests that use these programs could not run anyway.
  if (isPrivileged()) {
    await installFor(Object.keys(runs), options.isShort);
    if (runs.e2e !== undefined && !options.isShort) await installForApplications(runs.e2e);
  }
  const [results, notes] = [[...earlier], [...options.notes]];
  // In parallel, projects compete for processor caches and take 50% more processor time.
  for (const [project, args] of Object.entries(runs)) {
    const startMs = Date.now();
    const own = await runVitest(project, args, env, isQuiet);
    recordDurations(own);
    results.push(...own);
    notes.push(`${project} tests took ${((Date.now() - startMs) / 60_000).toFixed(1)} minutes`);
  }
  const { text, hasPassed } = summarize(results, { ...options, notes });
  process.stdout.write(`\n${text}\n`);
  return hasPassed;
}
