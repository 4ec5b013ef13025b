// Decides what remains of the tests for a release. The log has an entry for the start and the end of each attempt.
import { FAILED_RUN } from './reporter.mjs';
import { hasPassedCompletely } from './results.mjs';

export function pendingParts(parts, log, commit) {
  return parts.filter((part) => lastAttempt(log, part, commit)?.state !== 'passed');
}

/** Runs the parts, also after one has failed. Throws if the checkout changes, since results would be for no commit. */
export async function runParts(parts, commit, { run, append, currentCommit, nowMs }) {
  for (const part of parts) {
    const startMs = nowMs();
    append({ part, commit, state: 'unfinished' });
    const hasPassed = await run(part);
    if (currentCommit() !== commit) throw new Error(`the checkout has changed during ${part}: run this again`);
    append({ part, commit, state: hasPassed ? 'passed' : 'failed', minutes: Math.ceil((nowMs() - startMs) / 60_000) });
  }
}

/**
 * The files that a pending part must still run, given its results on this commit. A failure that no file explains may
 * have come from any of them.
 */
export function pendingFiles(files, results) {
  const trusted = results.slice(results.findLastIndex(({ file }) => file === FAILED_RUN.file) + 1);
  const passed = new Map(trusted.map((result) => [result.file, hasPassedCompletely(result)]));
  const pending = files.filter((file) => !passed.get(file));
  return pending.length === 0 ? files : pending;
}

export function report(parts, log, commit) {
  const rows = parts.map((part) => {
    const { state = 'not run', minutes } = lastAttempt(log, part, commit) ?? {};
    const own = log.filter((entry) => entry.part === part);
    const count = (counted) => own.filter((entry) => entry.commit === commit && entry.state === counted).length;
    const earlier = own.findLast((entry) => entry.state === 'passed');
    const remarks = [
      minutes !== undefined && `${minutes} min`,
      count('unfinished') > 1 && `attempt ${count('unfinished')}`,
      state === 'passed' && count('failed') > 0 && 'has also failed on this commit',
      state !== 'passed' && earlier !== undefined && `last passed on ${earlier.commit}`,
    ];
    return `${part.padEnd(9)}${state.padEnd(12)}${remarks.filter(Boolean).join(', ')}`.trimEnd();
  });
  const passed = parts.length - pendingParts(parts, log, commit).length;
  return [...rows, `${passed} of ${parts.length} parts have passed on ${commit}`].join('\n');
}

function lastAttempt(log, part, commit) {
  return log.findLast((entry) => entry.part === part && entry.commit === commit);
}
