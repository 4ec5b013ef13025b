export const LOGS_LABEL = 'com.swarmkit.logs';
export const KEEP_LOGS_LABEL = 'com.swarmkit.keep-logs';
export const KEEP_LOGS_SIZE_LABEL = 'com.swarmkit.keep-logs-size';
export const DAMAGED_LOGS_LABEL = 'com.swarmkit.damaged-logs';
export const UNREADABLE_LOGS_LABEL = 'com.swarmkit.unreadable-logs';
