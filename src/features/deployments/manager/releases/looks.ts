// One look at a release: it gathers the facts, applies the rule, and starts or stops the old task of a doubt.
import { equals } from '@bufbuild/protobuf';

import { Release_Step, Release_Symptom, ReleaseSchema, type Release } from '../../../../api/index.js';
import { instantOf, MINUTE_MS, type Clock, type Logger, type Random } from '../../../../base/index.js';
import type { WriteTransaction } from '../../../../store/index.js';
import type { Traffic } from './begin.js';
import { factsOf } from './facts.js';
import { startOldTask, stopOldTask } from './old-task.js';
import { isSplit } from './shares.js';
import { advance, newMemory, type Facts, type Progress } from './steps.js';
import { failedTasks, type Subject } from './tasks.js';

const { START, WATCH, DOUBT, WITHDRAWN, OVER } = Release_Step;

/**
 * The pause between two looks at a release: while it waits for a task's first URL check, while two versions are
 * compared, until it starts, and at other times.
 */
const PAUSE_MS = { joining: 50, compared: 250, starting: 1_000, other: 2_500 };

/** Tallies that have changed are stored this often, and with every other change of their release. */
const TALLY_PERIOD_MS = MINUTE_MS;

export interface LookDeps {
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
  readonly traffic?: () => Traffic;
}

/** What this leader knows about a release, beyond its record. */
export interface Followed {
  /** That of its deployment. Undefined for a single update. */
  readonly number: number | undefined;
  readonly progress: Progress;
  readonly failureIds: ReadonlySet<string>;
  readonly storedMs: number;
}

/** The release to store, and when to look at it again. */
export interface Look {
  readonly release: Release;
  readonly pauseMs: number;
}

/** @param followed by service id. The look adds what it learns. */
export function lookAt(tx: WriteTransaction, subject: Subject, followed: Map<string, Followed>, deps: LookDeps): Look {
  const { clock, random, log, traffic } = deps;
  const { deployment, service, release: stored } = subject;
  if (stored.step === WITHDRAWN) return { release: stored, pauseMs: PAUSE_MS.other };
  const now = instantOf(clock);
  const failureIds = new Set(failedTasks(tx, subject).map(({ id }) => id));
  const first = {
    progress: { release: stored, memory: newMemory(now.monotonicMs) },
    failureIds,
    storedMs: now.monotonicMs,
  };
  const last = followed.get(service.id);
  const known = last !== undefined && last.number === deployment?.number ? last : first;
  const facts = factsOf(tx, subject, { traffic: traffic?.(), now, knownFailureIds: known.failureIds });
  const before = { release: withTalliesOf(known.progress.release, stored), memory: known.progress.memory };
  const progress = advance(before, facts);
  let { release } = progress;
  if (release.step === DOUBT && stored.step !== DOUBT)
    release = { ...release, oldTaskId: startOldTask(tx, subject, now.nowMs, random) };
  if (release.step === WATCH && stored.step === DOUBT) stopOldTask(tx, release);
  if (release.step === WITHDRAWN) {
    release = { ...release, forceUpdate: service.spec?.task?.forceUpdate ?? 0n };
    log.warn({ 'service.id': service.id, symptom: Release_Symptom[release.failure] }, 'a release has failed');
  }
  const isTallyDue = now.monotonicMs - known.storedMs >= TALLY_PERIOD_MS;
  const isStored = !equals(ReleaseSchema, isTallyDue ? release : withTalliesOf(stored, release), stored);
  const storedMs = isStored ? now.monotonicMs : known.storedMs;
  followed.set(service.id, { number: deployment?.number, progress, failureIds, storedMs });
  return { release: isStored ? release : stored, pauseMs: pauseAfter(release, facts) };
}

/** Takes the fields that change with every look from `source`. */
function withTalliesOf(source: Release, release: Release): Release {
  return { ...release, newVersion: source.newVersion, oldVersion: source.oldVersion, heldMs: source.heldMs };
}

function pauseAfter(release: Release, { tasks }: Facts): number {
  if (release.step === OVER) return Infinity;
  if (tasks.some(({ admission }) => admission?.state === 'pending')) return PAUSE_MS.joining;
  if (release.step === START) return PAUSE_MS.starting;
  return isSplit(release) ? PAUSE_MS.compared : PAUSE_MS.other;
}
