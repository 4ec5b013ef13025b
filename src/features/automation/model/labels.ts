export const AUTO_LABEL = 'com.swarmkit.auto';
export const HOLD_LABEL = 'com.swarmkit.hold';
