import { CRON_DEADLINE_LABEL, CRON_LABEL } from '../../automation/model/index.js';
import { BACKUP_OF_LABEL } from '../model/index.js';

export const RESTIC_IMAGE = 'restic/restic:0.18.1';

/** With `last`, a backup by hand does not push out the good one of the same day. */
export const KEEP_DEFAULT = 'last=10,daily=7,weekly=4,monthly=6';

export const KEEP_RULE = `write counts for last, hourly, daily, weekly, monthly or yearly, such as ${KEEP_DEFAULT}`;

/** A run that hangs must not block those of the next days. */
const DEADLINE = '12h';

/** A failed run tries once more, after a pause that outlasts a short outage of the network. */
export const RETRY = { attempts: 1, delaySeconds: 10 };

/** Seconds between the jobs of one project, when each finds that the repository has yet to be created. */
const TURN_SECONDS = 20;

/** What identifies the snapshots of a volume, whatever the volume is called. */
export interface Series {
  /** The stack. restic would take each container for a new machine, and never expire a snapshot. */
  readonly host: string;
  /** Where the job mounts the volume. */
  readonly path: string;
}

export interface JobSettings extends Series {
  readonly volume: string;
  readonly schedule: string;
  /** From {@link keepFlags}. */
  readonly keep: string;
  readonly allowsChanges: boolean;
  /** The job's place among those that share the repository and were made together. */
  readonly turn: number;
}

/** @param key the volume's name in the file of its stack. */
export function seriesOf(stack: string, key: string): Series {
  return { host: stack, path: `/data/${key}` };
}

/** The name that a stack gives the volume of this series, unless the file names it. */
export function usualName({ host, path }: Series): string {
  return `${host}_${path.slice(path.lastIndexOf('/') + 1)}`;
}

/** restic's flags for a text such as `daily=7,weekly=4`; undefined if it is wrong. */
export function keepFlags(text: string): string | undefined {
  const rules = text.trim().split(/\s*,\s*|\s+/);
  const isRight = rules.every((rule) => /^(last|hourly|daily|weekly|monthly|yearly)=[1-9]\d{0,5}$/.test(rule));
  return isRight ? rules.map((rule) => `--keep-${rule}`).join(' ') : undefined;
}

export function jobLabels({ volume, schedule }: JobSettings): Record<string, string> {
  return { [CRON_LABEL]: schedule, [CRON_DEADLINE_LABEL]: DEADLINE, [BACKUP_OF_LABEL]: volume };
}

/** What the script reads. */
export function jobEnvironment(settings: JobSettings): Record<string, string> {
  return {
    BACKUP_HOST: settings.host,
    BACKUP_PATH: settings.path,
    BACKUP_VOLUME: settings.volume,
    BACKUP_KEEP: settings.keep,
    BACKUP_CHANGING: settings.allowsChanges ? 'allow' : 'fail',
    BACKUP_TURN: `${settings.turn * TURN_SECONDS}`,
  };
}

/** Undefined for a job that somebody else has written. */
export function seriesIn(environment: readonly string[]): Series | undefined {
  const [host, path] = ['BACKUP_HOST=', 'BACKUP_PATH='].map((start) =>
    environment.find((entry) => entry.startsWith(start))?.slice(start.length),
  );
  return host === undefined || path === undefined ? undefined : { host, path };
}

/** Volumes may have dots and closing dashes in their names, and services may not. */
export function serviceNameFor(volume: string, purpose: string): string {
  return `${volume.replaceAll('.', '-').replace(/^[-_]+/, '')}-${purpose}`;
}
