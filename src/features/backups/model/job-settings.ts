// The settings of a backup job, and how the job's labels and variables store them.
import { unescape } from 'node:querystring';

import { containerOfSpec, type ContainerSpec, type Service, type ServiceSpec } from '../../../api/index.js';
import { readDurationMs } from '../../../base/index.js';
import type { ImageDefaults } from '../../../specs/default-image.js';
import { CRON_LABEL } from '../../../specs/labels.js';
import { CRON_DEADLINE_LABEL } from '../../jobs/model/labels.js';
import { BACKUP_OF_LABEL } from './labels.js';
import type { Series } from './series.js';

export const RESTIC_IMAGE = 'restic/restic:0.18.1';
export const RESTIC_DEFAULTS: ImageDefaults = { current: RESTIC_IMAGE, unmarked: 'restic/restic:0.18.1' };

/** The name of the secret's file in a task. */
export const SECRET_FILE = 'restic.env';

/** The last word of the command of every release's jobs. */
export const PROGRAM_NAME = 'swarmkit-backup';

/**
 * Names the user with the role deploy who has written a job. It is a variable, because earlier managers would refuse
 * that role a label that they do not know.
 */
export const AUTHOR_VARIABLE = 'BACKUP_AUTHOR';

/** The default retention policy. With `last`, a backup by hand does not push out the good one of the same day. */
export const KEEP_DEFAULT = 'last=10,daily=7,weekly=4,monthly=6';

export const KEEP_RULE = `write counts for last, hourly, daily, weekly, monthly or yearly, such as ${KEEP_DEFAULT}`;

export const PAUSE_DEFAULT_MS = 3_000;

const PAUSE_MS = { min: 1, max: 5 * 60_000 };

export const PAUSE_RULE = 'write the maximum pause, such as 500ms or 10s and at most 5m, or off';

/** The time limit of a run, so that one that hangs does not block those of the next days. */
const DEADLINE = '12h';

/** A failed run tries once more, after a pause that outlasts a short outage of the network. */
export const RETRY = { attempts: 1, delaySeconds: 10 };

/** The delay between the first runs of the jobs of one project, so that only one of them creates the repository. */
export const TURN_SECONDS = 20;

/** What a job stores in its variables. Released jobs have them too, so their names never change. */
export interface RunSettings extends Series {
  readonly volume: string;
  /** From {@link keepFlags}. */
  readonly keep: string;
  readonly allowsChanges: boolean;
  /** Whether an empty volume is no error. That is so for an image's volume and for the labelled one above it. */
  readonly allowsEmpty?: boolean;
  /** From {@link pauseMsIn}. Undefined for the default. */
  readonly pauseMs?: number | undefined;
  /** The job's place among those that share the repository and were made together. */
  readonly turn: number;
  /** The schedule of restore tests, or `off`. Undefined: weekly. */
  readonly test?: string | undefined;
  /** Shell commands for the container that writes to the volume. A dump needs a load. */
  readonly dump?: string | undefined;
  readonly load?: string | undefined;
}

export interface JobSettings extends RunSettings {
  readonly schedule: string;
}

/** restic's flags for a text such as `daily=7,weekly=4`; undefined if it is wrong. */
export function keepFlags(text: string): string | undefined {
  const rules = text.trim().split(/\s*,\s*|\s+/);
  const isRight = rules.every((rule) => /^(last|hourly|daily|weekly|monthly|yearly)=[1-9]\d{0,5}$/.test(rule));
  return isRight ? rules.map((rule) => `--keep-${rule}`).join(' ') : undefined;
}

/** Reads the pause label: 0 for no pause, and undefined if it is wrong. YAML may have turned `off` into `false`. */
export function pauseMsIn(text: string): number | undefined {
  const ms = /^(off|false|no|none|never|0)$/i.test(text.trim()) ? 0 : readDurationMs(text.trim());
  if (ms === undefined) return undefined;
  const isAllowed = ms === 0 || (ms >= PAUSE_MS.min && ms <= PAUSE_MS.max);
  return isAllowed ? Math.round(ms) : undefined;
}

export function jobLabels({ volume, schedule }: JobSettings): Record<string, string> {
  return { [CRON_LABEL]: schedule, [CRON_DEADLINE_LABEL]: DEADLINE, [BACKUP_OF_LABEL]: volume };
}

export function jobEnvironment(settings: RunSettings): Record<string, string> {
  const { dump, load } = settings;
  return {
    BACKUP_HOST: settings.host,
    BACKUP_PATH: settings.path,
    BACKUP_VOLUME: settings.volume,
    BACKUP_KEEP: settings.keep,
    BACKUP_CHANGING: settings.allowsChanges ? 'allow' : 'fail',
    BACKUP_TURN: `${settings.turn * TURN_SECONDS}`,
    ...(settings.pauseMs !== undefined && { BACKUP_PAUSE: `${settings.pauseMs}ms` }),
    ...(settings.allowsEmpty === true && { BACKUP_EMPTY: 'allow' }),
    ...(settings.test && { BACKUP_TEST: settings.test }),
    // Nodes would take the braces of a command for a template.
    ...(dump && load && { BACKUP_DUMP: encodeURIComponent(dump) }),
    ...(load && { BACKUP_LOAD: encodeURIComponent(load) }),
  };
}

/** Reads the settings from a job. Undefined if it does not run our script, or if its variables are invalid. */
export function settingsOf({ spec }: Pick<Service, 'spec'>): RunSettings | undefined {
  const container = containerOfSpec(spec?.task);
  const volume = spec?.annotations?.labels[BACKUP_OF_LABEL];
  if (container === undefined || volume === undefined || !runsBackup(container)) return undefined;
  const valueOf = (name: string) => variableIn(container.env, `BACKUP_${name}`) ?? '';
  const series = seriesIn(container.env);
  const keep = keepFlags(valueOf('KEEP').replaceAll('--keep-', ''));
  if (series === undefined || keep === undefined) return undefined;
  const dump = unescape(valueOf('DUMP')) || undefined;
  const load = unescape(valueOf('LOAD')) || undefined;
  const turn = Number.parseInt(valueOf('TURN'), 10) / TURN_SECONDS || 0;
  const pauseMs = pauseMsIn(valueOf('PAUSE'));
  const test = valueOf('TEST') || undefined;
  const allowsChanges = valueOf('CHANGING') === 'allow';
  const allowsEmpty = valueOf('EMPTY') === 'allow';
  return { ...series, volume, keep, allowsChanges, allowsEmpty, pauseMs, turn, test, dump, load };
}

/** The user with whose rights a job dumps and loads. Undefined for the job of an admin, or of an earlier release. */
export function authorOf(spec: ServiceSpec | undefined): string | undefined {
  return variableIn(containerOfSpec(spec?.task)?.env ?? [], AUTHOR_VARIABLE);
}

/** Whether it is the backup program, of this or an earlier release. */
export function runsBackup({ command, args }: ContainerSpec): boolean {
  return command.at(-1) === PROGRAM_NAME && args.join() === 'backup';
}

/** Reads the series from a job's variables. Undefined if it has none. */
export function seriesIn(entries: readonly string[]): Series | undefined {
  const host = variableIn(entries, 'BACKUP_HOST');
  const path = variableIn(entries, 'BACKUP_PATH');
  return host === undefined || path === undefined ? undefined : { host, path };
}

/** The value of a variable in a list of NAME=value. The last entry counts. */
export function variableIn(environment: readonly string[], name: string): string | undefined {
  return environment.findLast((entry) => entry.startsWith(`${name}=`))?.slice(name.length + 1);
}

/**
 * The name of a job for a volume, such as `uploads-backup`. Unlike volumes, services may have no dots in their names.
 */
export function serviceNameFor(volume: string, purpose: string): string {
  return `${volume.replaceAll('.', '-').replace(/^[-_]+/, '')}-${purpose}`;
}
