import { labelError, type ServiceSpec } from '../../../api/index.js';
import { cachedIfFrozen, errorText, isBug, readDurationMs, SECOND_MS } from '../../../base/index.js';
import { CRON_LABEL } from '../../../specs/labels.js';
import { countOf, wrongLabel } from '../feature.js';
import { CRON_DEADLINE_LABEL, CRON_OVERLAP_LABEL, CRON_TASKS_LABEL, CRON_ZONE_LABEL } from '../model/labels.js';
import { nextTime } from './schedule-times.js';
import { parseSchedule, type Schedule } from './schedule.js';
import { TimeZone } from './time-zone.js';

/** What to do if a run is due while an earlier one is still running. */
export type Overlap = 'skip' | 'replace' | 'allow';

const OVERLAPS: readonly Overlap[] = ['skip', 'replace', 'allow'];

/** A cron job, as the labels of its service describe it. */
export interface CronSettings {
  readonly schedule: Schedule;
  readonly zone: TimeZone;
  readonly overlap: Overlap;
  /** Number of tasks per run; all of them run at the same time. */
  readonly tasks: number;
  /** How long a run may take; undefined for no limit. */
  readonly deadlineMs: number | undefined;
}

/** Length of the suffix that the name of a run adds to that of its service: `-20261220-0300a`. */
const SUFFIX_LENGTH = 15;

/** Names of services are DNS labels, which have 63 characters at most. */
export const NAME_LENGTH_MAX = 63 - SUFFIX_LENGTH;

const TASKS_MAX = 1000;

const LABELS_NEEDING_SCHEDULE = [CRON_ZONE_LABEL, CRON_OVERLAP_LABEL, CRON_TASKS_LABEL];

/** The cron settings of a service; undefined if it is not a cron job. @throws SwarmError that names the label. */
export function cronSettings(spec: ServiceSpec | undefined): CronSettings | undefined {
  return spec && settingsOf(spec);
}

const settingsOf = cachedIfFrozen(readSettings);

function readSettings(spec: ServiceSpec): CronSettings | undefined {
  const labels = spec.annotations?.labels ?? {};
  const expression = labels[CRON_LABEL];
  if (expression === undefined) {
    const withoutSchedule = LABELS_NEEDING_SCHEDULE.find((label) => labels[label] !== undefined);
    if (withoutSchedule === undefined) return undefined;
    throw wrongLabel(CRON_LABEL, '', `${withoutSchedule} needs it as its schedule`);
  }
  const schedule = scheduleOf(expression);
  const zone = zoneOf(labels[CRON_ZONE_LABEL] ?? 'UTC');
  if (nextTime(schedule, zone, Date.UTC(2096, 1, 1)) === undefined) {
    throw wrongLabel(CRON_LABEL, expression, 'no year has such a day');
  }
  const given = labels[CRON_OVERLAP_LABEL] ?? 'skip';
  const overlap = OVERLAPS.find((each) => each === given);
  if (overlap === undefined) throw wrongLabel(CRON_OVERLAP_LABEL, given, 'must be skip, replace or allow');
  const tasks = countOf(CRON_TASKS_LABEL, labels[CRON_TASKS_LABEL] ?? '1', 1, TASKS_MAX);
  checkService(spec, expression);
  return { schedule, zone, overlap, tasks, deadlineMs: parseDeadline(labels[CRON_DEADLINE_LABEL] ?? '') };
}

/** Parses a deadline of at least a second, such as `1h30m` or `7d`; undefined for anything else. */
export function parseDeadline(text: string): number | undefined {
  const ms = readDurationMs(text) ?? 0;
  return ms >= SECOND_MS && ms <= Number.MAX_SAFE_INTEGER ? Math.round(ms) : undefined;
}

/** Why a text is no schedule; undefined if it is one. */
export function scheduleProblem(expression: string): string | undefined {
  try {
    parseSchedule(expression);
    return undefined;
  } catch (error) {
    return errorText(error);
  }
}

function scheduleOf(expression: string): Schedule {
  try {
    return parseSchedule(expression);
  } catch (error) {
    if (isBug(error)) throw error;
    throw wrongLabel(CRON_LABEL, expression, errorText(error));
  }
}

function zoneOf(name: string): TimeZone {
  try {
    return new TimeZone(name);
  } catch {
    throw wrongLabel(CRON_ZONE_LABEL, name, 'must be a name from the time zone database');
  }
}

/** The service of a cron job must not run anything itself; its runs do the work. */
function checkService(spec: ServiceSpec, expression: string): void {
  const { mode, endpoint, annotations } = spec;
  if (mode.case !== 'replicated' || mode.value.replicas !== 0n) {
    throw wrongLabel(CRON_LABEL, expression, 'the service must be replicated with 0 replicas, as its runs do the work');
  }
  if ((endpoint?.ports.length ?? 0) > 0) {
    throw wrongLabel(CRON_LABEL, expression, 'the service must not publish ports, as runs come and go');
  }
  if ((annotations?.name ?? '').length > NAME_LENGTH_MAX) {
    const why = `the name of the service must have at most ${NAME_LENGTH_MAX} characters, as its runs add their time`;
    throw wrongLabel(CRON_LABEL, expression, why);
  }
}

/** Why a cron job is off. */
export function cronProblem(spec: ServiceSpec | undefined): string | undefined {
  return labelError(cronSettings, spec)?.message;
}
