import { STACK } from './apps.js';
import type { Check } from './journal.js';
import type { Knowledge, Standing } from './knowledge.js';
import { outcomesOf, type Outcome } from './runs.js';
import { isSame, isSound, programOf } from './versions.js';

/** How long a task may wait for a node. */
const UNPLACED_MS = 60_000;

/** So many crashes are no accident. */
const CRASHES = 3;

/** A run hangs once so many later times have come. */
const OUTLASTED_TIMES = 3;

const LONG_AGO_MS = 5 * 60_000;

/** The check that demands a finding. `unclear`: something is wrong, but the swarm need not know it yet. */
export type Trouble = Check | 'unclear';

/** What is wrong by the simulator's own knowledge, by the id of the finding that has to say it. */
export function troublesOf(known: Knowledge): ReadonlyMap<string, Trouble> {
  const troubles = new Map<string, Trouble>();
  const add = (id: string, trouble: Trouble | undefined): void => void (trouble && troubles.set(id, trouble));
  if (known.isHeld) add('hold', 'verdict: on hold');
  add(`stack:${STACK}`, ofStack(known));
  for (const service of known.services.values()) {
    const { app } = service;
    if (app.schedule === undefined) add(`service:${app.name}`, ofService(known, service));
    else add(`cron:${app.name}`, ofJob(known, service));
  }
  for (const [name, data] of known.newestData) add(`secret:${name}`, ofSecret(known, name, data));
  return troubles;
}

function isOpen({ dismissedMs }: Knowledge, id: string, eventMs: number | undefined): boolean {
  return eventMs !== undefined && eventMs > (dismissedMs.get(id) ?? 0);
}

function ofStack(known: Knowledge): Trouble | undefined {
  const { stack, wentBackMs = 0 } = known;
  if (isOpen(known, `stack:${STACK}`, wentBackMs)) {
    // Data that have arrived since may or may not be the correction.
    return stack.some(({ triedMs }) => triedMs > wentBackMs) ? 'unclear' : 'verdict: the stack went back';
  }
  const hasFailed = ({ app, declared, rolledBackMs }: Standing): boolean =>
    app.schedule === undefined && (!isSound(declared) || rolledBackMs !== undefined);
  // It may have nowhere to go back to.
  return stack.some(hasFailed) ? 'unclear' : undefined;
}

function ofSecret({ services, dismissedMs }: Knowledge, name: string, data: string): Trouble | undefined {
  const lacking = [...services.values()].filter(({ app, declared }) => app.secret === name && declared.data !== data);
  if (lacking.some(({ wanted }) => wanted.data === data)) return 'unclear';
  return lacking.length > 0 && !dismissedMs.has(`secret:${name}`) ? 'verdict: new data were taken back' : undefined;
}

function ofService(known: Knowledge, { app, declared, declaredMs, rolledBackMs }: Standing): Trouble | undefined {
  const { containers, journal } = known;
  if (isOpen(known, `service:${app.name}`, rolledBackMs)) return 'verdict: a service rolled itself back';
  if (isSound(declared)) return containers.runsExactly(app.name, declared, app.replicas) ? undefined : 'unclear';
  if (!declared.fits && journal.nowMs >= known.reportedMs(declaredMs) + UNPLACED_MS)
    return 'verdict: a service cannot be scheduled';
  const crashes = containers.crashes(app.name, declared).filter(({ endMs }) => endMs > declaredMs);
  return crashes.length >= CRASHES ? 'verdict: a service crashes' : 'unclear';
}

function ofJob(known: Knowledge, job: Standing): Trouble | undefined {
  const { nowMs } = known.journal;
  const id = `cron:${job.app.name}`;
  const all = outcomesOf(known, job);
  const underWay = all.filter(({ state }) => state === 'in progress');
  const sinceSuccess = all.slice(all.findLastIndex(({ state }) => state === 'succeeded') + 1);
  const failed = sinceSuccess.findLast(({ state }) => state !== 'in progress');
  const isUnplaced = ({ version, createdMs }: Outcome): boolean => !version.fits && nowMs >= createdMs + UNPLACED_MS;
  const lastEnded = all.findLastIndex(({ state }) => state !== 'in progress');
  const counts = (run: Outcome): boolean => all.indexOf(run) > lastEnded || isSame(run.version, job.declared);
  if (underWay.filter(counts).some(isUnplaced)) return 'verdict: a run cannot be scheduled';
  if (failed?.state === 'failed' && isOpen(known, id, failed.endMs)) {
    return nowMs - failed.endMs < LONG_AGO_MS ? 'verdict: a run failed' : 'verdict: a run failed long ago';
  }
  const sinceSound = all.slice(all.findLastIndex(({ version }) => isSound(version)) + 1);
  const hung = [...underWay, ...sinceSound].find((run) => hangs(job, run));
  if (hung !== undefined && isOpen(known, id, Math.min(hung.createdMs, sinceSuccess[0]?.createdMs ?? Infinity)))
    return 'verdict: a run hangs';
  const skippedMs = job.skipped.findLast(({ reason }) => reason !== 'hold')?.timeMs ?? 0;
  const isUnclear =
    underWay.some(({ version }) => !isSound(version)) ||
    (failed !== undefined && (failed.state !== 'failed' || job.skipped.length > 0)) ||
    skippedMs > (all.findLast(({ timeMs }) => timeMs !== undefined)?.timeMs ?? 0);
  const lastMs = Math.max(job.skipped.at(-1)?.notedMs ?? 0, ...all.map(({ endMs }) => known.reportedMs(endMs)));
  return isUnclear && isOpen(known, id, lastMs) ? 'unclear' : undefined;
}

function hangs({ runs, skipped }: Standing, { version, createdMs }: Outcome): boolean {
  if (programOf(version) !== 'hangs') return false;
  const times = [...runs, ...skipped.filter(({ reason }) => reason === 'overlap')];
  return times.filter(({ timeMs = 0 }) => timeMs > createdMs).length >= OUTLASTED_TIMES;
}
