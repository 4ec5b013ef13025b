/** On a volume: the schedule of its backups, or `off`. */
export const BACKUP_LABEL = 'com.swarmkit.backup';
/** Only this value switches backups off. An empty one counts as no label, because an unset variable leaves it so. */
export const BACKUPS_OFF = 'off';
/** On a volume: `allow` accepts a snapshot although files have changed while restic read them. */
export const BACKUP_CHANGING_LABEL = 'com.swarmkit.backup.changing';
/** On a volume: the retention policy, such as `daily=7,weekly=4`. */
export const BACKUP_KEEP_LABEL = 'com.swarmkit.backup.keep';
/** On a volume: the longest time for which a backup may pause its containers, or `off`. */
export const BACKUP_PAUSE_LABEL = 'com.swarmkit.backup.pause';
/** On a cron job: the volume that the job backs up. */
export const BACKUP_OF_LABEL = 'com.swarmkit.backup.of';
/** On a volume: the schedule of its restore tests, or `off`. */
export const BACKUP_TEST_LABEL = 'com.swarmkit.backup.test';
/** On a volume: the user's own command that prints a dump. */
export const BACKUP_DUMP_LABEL = 'com.swarmkit.backup.dump';
/** On a volume: the user's own command that loads a dump. */
export const BACKUP_LOAD_LABEL = 'com.swarmkit.backup.load';
/** On a container with restic: its node must serve its pipe (see pipe.ts). Only the leader and admins may set it. */
export const BACKUP_PIPE_LABEL = 'com.swarmkit.backup.pipe';
/**
 * On a service: the volumes that get no default backup, separated by commas. A deployment writes it for a volume whose
 * schedule is `off`, because a label on the mount would replace the service's tasks.
 */
export const BACKUP_OFF_LABEL = 'com.swarmkit.backup.off';

/** The labels that a volume takes. */
export const VOLUME_LABELS: readonly string[] = [
  BACKUP_LABEL,
  BACKUP_KEEP_LABEL,
  BACKUP_PAUSE_LABEL,
  BACKUP_CHANGING_LABEL,
  BACKUP_DUMP_LABEL,
  BACKUP_LOAD_LABEL,
  BACKUP_TEST_LABEL,
];

/** The schedule that a volume's labels ask for. Undefined if they leave it to the default, or want no backups. */
export function scheduleIn(labels: Readonly<Record<string, string>> | undefined): string | undefined {
  const schedule = labels?.[BACKUP_LABEL];
  return schedule === '' || schedule === BACKUPS_OFF ? undefined : schedule;
}
