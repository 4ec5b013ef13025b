/** An engine label: the {@link LogFault} because of which its manager waits for `swarmd recover`. */
export const LOG_FAULT_LABEL = 'com.swarmkit.log-fault';

export type LogFault = 'damaged' | 'outdated' | 'diverged';
