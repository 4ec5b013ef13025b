export const AFTER_LABEL = 'com.swarmkit.after';
export const AFTER_START_LABEL = 'com.swarmkit.after.start-only';
export const FIRST_START_LABEL = 'com.swarmkit.first-start';
