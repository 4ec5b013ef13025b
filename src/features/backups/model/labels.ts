export const BACKUP_LABEL = 'com.swarmkit.backup';
export const BACKUP_CHANGING_LABEL = 'com.swarmkit.backup.changing';
export const BACKUP_KEEP_LABEL = 'com.swarmkit.backup.keep';
export const BACKUP_PAUSE_LABEL = 'com.swarmkit.backup.pause';
/** On a cron job: the volume that it backs up. All other labels but the pipe's are on volumes. */
export const BACKUP_OF_LABEL = 'com.swarmkit.backup.of';
export const BACKUP_TEST_LABEL = 'com.swarmkit.backup.test';
export const BACKUP_DUMP_LABEL = 'com.swarmkit.backup.dump';
export const BACKUP_LOAD_LABEL = 'com.swarmkit.backup.load';
/** Marks a container with restic that has a pipe: see pipe.ts. Only the leader and admins may set it. */
export const BACKUP_PIPE_LABEL = 'com.swarmkit.backup.pipe';
