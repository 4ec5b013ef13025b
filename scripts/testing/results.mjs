// Reads and judges what reporter.mjs has written.
import { existsSync, readFileSync } from 'node:fs';

const SLOWEST_SHOWN = 10;
/** Even CI may skip these tests: no machine has both kernels, and a clone lacks the Raft dialogues of others. */
const OPTIONAL = / on a kernel with(out)? ESP$|are no part of this repository/;

/** Reads lines of JSON, except those that a crash has cut off. */
export function readLines(path) {
  const lines = existsSync(path) ? readFileSync(path, 'utf8').split('\n') : [];
  return lines.flatMap((line) => {
    try {
      return [JSON.parse(line)];
    } catch {
      return [];
    }
  });
}

export function hasPassedCompletely({ state, tests }) {
  return state === 'passed' && tests.every((test) => test.state === 'passed' || OPTIONAL.test(test.name));
}

/**
 * Returns the summary of a run, whose last line has the totals, and whether the run has passed.
 * @param options `isShort`: slow tests were filtered out; `isStrict`: any other skip in test/ is a failure; `notes`:
 * lines about what the run has left out.
 */
export function summarize(results, options) {
  const tests = results.flatMap((result) =>
    result.tests.map((test) => ({ ...test, file: result.file, outcome: outcomeOf(test, result, options) })),
  );
  const withOutcome = (outcome) => tests.filter((test) => test.outcome === outcome);
  const each = (outcome) => withOutcome(outcome).map(({ file, name }) => `${outcome}: ${file} > ${name}`);
  const perFile = (outcome, reason) => {
    const counts = results.flatMap(({ file, tests: all }) => {
      const count = withOutcome(outcome).filter((test) => test.file === file).length;
      return count === 0 ? [] : `${shortName(file)} (${count === all.length ? 'all ' : ''}${count})`;
    });
    return counts.length === 0 ? [] : [`skipped ${reason}: ${counts.sort(byName).join(', ')}`];
  };
  const isFailed = ({ state }) => state === 'failed';
  const broken = results.filter((result) => isFailed(result) && !result.tests.some(isFailed));
  const failures = [...each('failed'), ...each('skipped, which CI does not allow')];
  const [passed, failed] = [withOutcome('passed').length, failures.length + broken.length];
  const slowest = results.toSorted((a, b) => b.seconds - a.seconds).slice(0, SLOWEST_SHOWN);
  const lines = [
    'slowest files, in seconds:',
    ...slowest.map(({ file, seconds }) => `${seconds.toFixed(1).padStart(7)}  ${file}`),
    ...options.notes,
    ...perFile('long', 'as slow, but part of npm run test:all'),
    ...perFile('skipped', 'by a filter, or because this machine lacks something'),
    ...perFile('aborted', 'in a file that has failed'),
    ...each('skipped on this machine'),
    ...broken.map(({ file }) => `failed to run: ${file}`),
    ...failures,
    '',
    `${passed} passed, ${failed} failed, ${tests.length - passed - failures.length} skipped`,
  ];
  return { text: lines.join('\n'), hasPassed: failed === 0 && passed > 0 };
}

export function shortName(file) {
  return file.replace(/^test\/|(\.e2e)?\.test\.ts$/g, '');
}

/** Unlike localeCompare, it gives the same order on every machine. */
export function byName(a, b) {
  return Number(a > b) - Number(a < b);
}

function outcomeOf({ name, state, isLong }, result, { isShort, isStrict }) {
  if (state === 'passed' || state === 'failed') return state;
  if (isShort && isLong) return 'long';
  if (result.state === 'failed') return 'aborted';
  if (OPTIONAL.test(name)) return 'skipped on this machine';
  return isStrict && result.file.startsWith('test/') ? 'skipped, which CI does not allow' : 'skipped';
}
