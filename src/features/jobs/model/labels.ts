export const CRON_DEADLINE_LABEL = 'com.swarmkit.cron.deadline';
export const CRON_OVERLAP_LABEL = 'com.swarmkit.cron.overlap';
export const CRON_RUN_LABEL = 'com.swarmkit.cron.run';
export const CRON_SINCE_LABEL = 'com.swarmkit.cron.since';
export const CRON_STOPPED_LABEL = 'com.swarmkit.cron.stopped';
export const CRON_TASKS_LABEL = 'com.swarmkit.cron.tasks';
export const CRON_TIME_LABEL = 'com.swarmkit.cron.time';
export const CRON_ZONE_LABEL = 'com.swarmkit.cron.zone';

/** The user who has started a one-off command, and the beginning of the certificate's fingerprint. */
export const ONE_OFF_BY_LABEL = 'com.swarmkit.one-off.by';
