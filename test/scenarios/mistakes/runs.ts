import type { Knowledge, Run, Standing } from './knowledge.js';
import { isSame } from './versions.js';

/** A failed task is tried again three times. */
const ATTEMPTS = 4;

export interface Outcome extends Run {
  /** `displaced`: a later time may have ended it while it had no container, or before a leader heard of its end. */
  readonly state: 'in progress' | 'succeeded' | 'failed' | 'stopped' | 'displaced';
  /** Infinity while it is in progress. */
  readonly endMs: number;
}

/** What has become of the runs of a job, as their containers tell it. Oldest first. */
export function outcomesOf(known: Knowledge, { app, runs, skipped }: Standing): readonly Outcome[] {
  return runs.map((run, at): Outcome => {
    const attempts = known.containers.of(run.name);
    const { state, endMs = Infinity } = attempts.at(-1) ?? {};
    if (state === 'running') return { ...run, state: 'in progress', endMs };
    const isUnheard = ({ timeMs, createdMs }: Run): boolean =>
      timeMs !== undefined && createdMs < known.reportedMs(endMs);
    if (app.schedule?.overlap === 'replace' && state !== undefined && runs.slice(at + 1).some(isUnheard))
      return { ...run, state: 'displaced', endMs };
    if (state === 'succeeded' || state === 'stopped') return { ...run, state, endMs };
    if (attempts.length >= (app.restart === 'NONE' ? 1 : ATTEMPTS)) return { ...run, state: 'failed', endMs };
    const displaces = ({ timeMs, version }: Run): boolean =>
      timeMs !== undefined && (app.schedule?.overlap !== 'allow' || !isSame(version, run.version));
    const next = runs.slice(at + 1).find(displaces);
    const skip = skipped.find(
      ({ timeMs, reason, version }) => reason === 'overlap' && timeMs > run.createdMs && !isSame(version, run.version),
    );
    const displacedMs = next?.createdMs ?? (skip && known.journal.nowMs) ?? Infinity;
    return { ...run, state: displacedMs === Infinity ? 'in progress' : 'displaced', endMs: displacedMs };
  });
}
