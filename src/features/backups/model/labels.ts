export const BACKUP_LABEL = 'com.swarmkit.backup';
export const BACKUP_CHANGING_LABEL = 'com.swarmkit.backup.changing';
export const BACKUP_KEEP_LABEL = 'com.swarmkit.backup.keep';
export const BACKUP_OF_LABEL = 'com.swarmkit.backup.of';
