export const AFTER_LABEL = 'com.swarmkit.after';
export const RESTART_LABEL = 'com.swarmkit.restart';
export const WAITS_LABEL = 'com.swarmkit.waits';
