// The settings of a backup job, and how the job's labels and variables store them.
import { unescape } from 'node:querystring';

import { containerOfSpec, type ContainerSpec, type Service, type ServiceSpec } from '../../../api/index.js';
import { readDurationMs } from '../../../base/index.js';
import { CRON_LABEL } from '../../../specs/labels.js';
import { CRON_DEADLINE_LABEL } from '../../jobs/model/labels.js';
import { BACKUP_OF_LABEL } from './labels.js';
import type { Series } from './series.js';

export const RESTIC_IMAGE = 'restic/restic:0.18.1';

/** The file name under which a task mounts the secret with the repository's address and keys. */
export const SECRET_FILE = 'restic.env';

/** The last word of a backup task's command, which is the script's `$0`. It identifies backup tasks. */
export const PROGRAM_NAME = 'swarmkit-backup';

/**
 * The variable that names a job's author: the user with the role `deploy` who has written the job.
 */
export const AUTHOR_VARIABLE = 'BACKUP_AUTHOR';

/** The default retention policy. `last` is there so that a manual backup does not expire a good one of the same day. */
export const KEEP_DEFAULT = 'last=10,daily=7,weekly=4,monthly=6';

/** The hint in the error for an invalid retention policy. */
export const KEEP_RULE = `write counts for last, hourly, daily, weekly, monthly or yearly, such as ${KEEP_DEFAULT}`;

/** The default limit for pausing a volume's containers. */
export const PAUSE_DEFAULT_MS = 3_000;

const PAUSE_MS = { min: 1, max: 5 * 60_000 };

/** The hint in the error for an invalid pause limit. */
export const PAUSE_RULE = 'write the maximum pause, such as 500ms or 10s and at most 5m, or off';

/** The time limit of a run, so that a hanging run does not block the runs of the next days. */
const DEADLINE = '12h';

/** A failed run is tried once more, after a delay that outlasts a short outage of the network. */
export const RETRY = { attempts: 1, delaySeconds: 10 };

/**
 * The delay between the first runs of a project's jobs, so that they do not all try to create the repository at once.
 */
export const TURN_SECONDS = 20;

/**
 * The settings that a backup job stores in its `BACKUP_` variables. Their names never change.
 */
export interface RunSettings extends Series {
  readonly volume: string;
  /** The retention policy as restic's flags, from {@link keepFlags}. */
  readonly keep: string;
  /** Whether a snapshot is accepted although files have changed while restic read them. */
  readonly allowsChanges: boolean;
  /**
   * Whether an empty volume is no error. The Compose client sets this for a volume that an image declares inside a
   * labelled volume, and for that labelled volume, because the data may be in either.
   */
  readonly allowsEmpty?: boolean;
  /** The limit for pausing the volume's containers. 0 allows no pause, and undefined stands for the default. */
  readonly pauseMs?: number | undefined;
  /** The job's index among the jobs that were made together for one repository. See {@link TURN_SECONDS}. */
  readonly turn: number;
  /** The schedule of restore tests, or `off`. Undefined: weekly. */
  readonly test?: string | undefined;
  /** The user's own dump and load commands, for a shell in the server's container. A dump needs a load. */
  readonly dump?: string | undefined;
  readonly load?: string | undefined;
}

/** All settings of a backup job: those in its variables, and its cron schedule. */
export interface JobSettings extends RunSettings {
  readonly schedule: string;
}

/** restic's flags for a text such as `daily=7,weekly=4`; undefined if it is wrong. */
export function keepFlags(text: string): string | undefined {
  const rules = text.trim().split(/\s*,\s*|\s+/);
  const isRight = rules.every((rule) => /^(last|hourly|daily|weekly|monthly|yearly)=[1-9]\d{0,5}$/.test(rule));
  return isRight ? rules.map((rule) => `--keep-${rule}`).join(' ') : undefined;
}

/**
 * Parses the value of the pause label. Returns 0 for no pause, and undefined for an invalid value. `false` is accepted,
 * because YAML may have turned `off` into it.
 */
export function pauseMsIn(text: string): number | undefined {
  const ms = /^(off|false|no|none|never|0)$/i.test(text.trim()) ? 0 : readDurationMs(text.trim());
  if (ms === undefined) return undefined;
  const isAllowed = ms === 0 || (ms >= PAUSE_MS.min && ms <= PAUSE_MS.max);
  return isAllowed ? Math.round(ms) : undefined;
}

/** The labels that make a service the backup job of a volume. */
export function jobLabels({ volume, schedule }: JobSettings): Record<string, string> {
  return { [CRON_LABEL]: schedule, [CRON_DEADLINE_LABEL]: DEADLINE, [BACKUP_OF_LABEL]: volume };
}

/** The variables in which a job stores its settings. `settingsOf` reads them back. */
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
    // The commands are URL-encoded, because nodes would take `{{` in a variable for a template.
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

/**
 * The user with whose rights a job dumps and loads. Undefined for an admin's job, and for any other that was
 * stored without an author. Neither is limited to a user's rights.
 */
export function authorOf(spec: ServiceSpec | undefined): string | undefined {
  return variableIn(containerOfSpec(spec?.task)?.env ?? [], AUTHOR_VARIABLE);
}

/** Whether the container runs the `backup` action of the backup script, in any version of it. */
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
