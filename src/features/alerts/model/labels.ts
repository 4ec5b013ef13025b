export const ALERTS_LABEL = 'com.swarmkit.alerts';
