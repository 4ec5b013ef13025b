// Chooses the test files that fit into a time budget.
import { dirname } from 'node:path/posix';

/** End-to-end files at a time, as in test/support/runner/own-network.ts. Their durations are measured under that load. */
const PARALLEL_FILES = 4;
/** The assumed durations of files that have no stored one. */
const UNKNOWN_SECONDS = { e2e: 300, unit: 0.1 };
/** Multiples of the golden ratio spread most evenly around a circle. */
const ROTATION_STEP = (Math.sqrt(5) - 1) / 2;

/** The stored durations of the unit tests in `npm run test:quick`, and in `npm test`. */
const QUICK_SECONDS = 270;
export const DEFAULT_SECONDS = 400;
/** They run the orchestration, a whole cluster, and the features that have no tests in their own folder. */
const ALWAYS_QUICK = new Set([
  'src/cli/swarmctl/nouns/network-options.test.ts',
  'src/features/compose/model/folders.test.ts',
  'test/dialogues/dialogue.test.ts',
  'test/dialogues/groups.test.ts',
  'test/dialogues/start-order.test.ts',
  'test/scenarios/tasks/scenario.test.ts',
]);

export function isJourney(file) {
  return file.startsWith('test/e2e/journeys/');
}

/**
 * Takes the journeys, then touched files until they have used half of the remaining time, and then others in rotation.
 * The budget limits the sum of the durations, so a file that is longer than `minutes` still gets its turn.
 * @param options `touched`: files, the most affected first; `turn`: a number that grows with each commit.
 */
export function selectEndToEnd({ files, durations, minutes, touched, turn }) {
  const secondsOf = (file) => durations[file] ?? UNKNOWN_SECONDS.e2e;
  const journeys = files.filter(isJourney);
  const others = files.filter((file) => !isJourney(file));
  const spareSeconds = minutes * 60 * PARALLEL_FILES - sum(journeys.map(secondsOf));
  const omitted = new Set(others);
  let usedSeconds = 0;
  const take = (file) => {
    if (usedSeconds + secondsOf(file) > spareSeconds || !omitted.delete(file)) return false;
    usedSeconds += secondsOf(file);
    return true;
  };
  const changed = touched.filter((file) => usedSeconds < spareSeconds / 2 && take(file));
  const rotated = rotate(others, secondsOf, turn).filter(take);
  const seconds = [...journeys, ...changed, ...rotated].map(secondsOf);
  const expectedMinutes = Math.ceil(Math.max(sum(seconds) / PARALLEL_FILES, ...seconds) / 60);
  return { journeys, changed, rotated, omitted: [...omitted], expectedMinutes };
}

/** Takes the fastest file of each folder of src, and then the fastest of all. */
export function selectQuick({ files, durations, seconds = QUICK_SECONDS }) {
  const secondsOf = (file) => durations[file] ?? UNKNOWN_SECONDS.unit;
  const fastestFirst = files.toSorted((a, b) => secondsOf(a) - secondsOf(b));
  const perFolder = [...Map.groupBy(fastestFirst, (file) => dirname(file)).values()].map(([fastest]) => fastest);
  const chosen = files.filter(
    (file) => ALWAYS_QUICK.has(file) || (file.startsWith('src/') && perFolder.includes(file)),
  );
  let usedSeconds = sum(chosen.map(secondsOf));
  const omitted = [];
  for (const file of fastestFirst.filter((other) => !chosen.includes(other))) {
    usedSeconds += secondsOf(file);
    (usedSeconds <= seconds ? chosen : omitted).push(file);
  }
  return { chosen, omitted };
}

/** A long file fits only near the front, so each file comes first in proportion to its duration. */
function rotate(files, secondsOf, turn) {
  let offsetSeconds = ((turn * ROTATION_STEP) % 1) * sum(files.map(secondsOf));
  const first = files.findIndex((file) => (offsetSeconds -= secondsOf(file)) < 0);
  return [...files.slice(first), ...files.slice(0, first)];
}

function sum(numbers) {
  return numbers.reduce((total, number) => total + number, 0);
}
