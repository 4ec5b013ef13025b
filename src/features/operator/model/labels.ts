/** An engine label: the {@link LogFault} because of which its manager waits for `swarmd recover`. */
export const LOG_FAULT_LABEL = 'com.swarmkit.log-fault';

/** An engine label: the error with which its manager has last failed to join the other managers. */
export const JOIN_FAILURE_LABEL = 'com.swarmkit.join-failure';

export type LogFault = 'damaged' | 'outdated' | 'diverged';
