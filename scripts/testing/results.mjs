// Reads and judges what reporter.mjs has written.
import { existsSync, readFileSync } from 'node:fs';
import { stripVTControlCharacters } from 'node:util';

const SLOWEST_SHOWN = 5;
/** The whole error is printed above the summary. */
const CAUSE_MAX = { lines: 6, characters: 600 };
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
 * @param options `isStrict`: a skip in test/ is a failure; `notes`: lines about what the run has left out.
 */
export function summarize(results, options) {
  const tests = results.flatMap((result) =>
    result.tests.map((test) => ({ ...test, file: result.file, outcome: outcomeOf(test, result, options) })),
  );
  const withOutcome = (outcome) => tests.filter((test) => test.outcome === outcome);
  const each = (outcome) =>
    withOutcome(outcome).map(
      ({ file, name, error, reason }) => `${outcome}: ${file} > ${name}${causeOf(error ?? reason)}`,
    );
  const perFile = (skipped, reason) => {
    const counts = results.flatMap(({ file, tests: all }) => {
      const count = skipped.filter((test) => test.file === file).length;
      return count === 0 ? [] : `${shortName(file)} (${count === all.length ? 'all ' : ''}${count})`;
    });
    return counts.length === 0 ? [] : [`skipped (${reason}): ${counts.sort(byName).join(', ')}`];
  };
  const skipped = withOutcome('skipped');
  const reasonsOf = ({ reason = 'does not match a filter or a setting of this run' }) => reason.split('\n');
  const skippedFor = (reason) => skipped.filter((test) => reasonsOf(test).includes(reason));
  const isFailed = ({ state }) => state === 'failed';
  const broken = results.filter((result) => isFailed(result) && !result.tests.some(isFailed));
  const failures = [...each('failed'), ...each('skipped, which CI does not allow')];
  const [passed, failed] = [withOutcome('passed').length, failures.length + broken.length];
  const slowest = results.toSorted((a, b) => b.seconds - a.seconds).slice(0, SLOWEST_SHOWN);
  const lines = [
    'slowest files, in seconds:',
    ...slowest.map(({ file, seconds }) => `${seconds.toFixed(1).padStart(7)}  ${file}`),
    ...options.notes,
    ...[...new Set(skipped.flatMap(reasonsOf))].flatMap((reason) => perFile(skippedFor(reason), reason)),
    ...perFile(withOutcome('aborted'), 'the file has failed'),
    ...each('skipped on this machine'),
    ...broken.map(({ file, error }) => `failed to run: ${file}${causeOf(error)}`),
    ...failures,
    '',
    `${passed} passed, ${failed} failed, ${tests.length - passed - failures.length} skipped`,
  ];
  return { text: lines.join('\n'), hasPassed: failed === 0 && passed > 0 };
}

export function shortName(file) {
  return file.replace(/^test\/(e2e\/[^/]+\/)?|(\.e2e)?\.test\.ts$/g, '');
}

/** Unlike localeCompare, it gives the same order on every machine. */
export function byName(a, b) {
  return Number(a > b) - Number(a < b);
}

function causeOf(message = '') {
  const lines = stripVTControlCharacters(message).slice(0, CAUSE_MAX.characters).split('\n').filter(Boolean);
  return ['', ...lines.slice(0, CAUSE_MAX.lines)].join('\n    ');
}

function outcomeOf({ name, state }, result, { isStrict }) {
  if (state === 'passed' || state === 'failed') return state;
  if (result.state === 'failed') return 'aborted';
  if (OPTIONAL.test(name)) return 'skipped on this machine';
  return isStrict && result.file.startsWith('test/') ? 'skipped, which CI does not allow' : 'skipped';
}
