/** Of an engine: the {@link LogFault} for which its manager waits for `swarmd recover`. */
export const LOG_FAULT_LABEL = 'com.swarmkit.log-fault';

export type LogFault = 'damaged' | 'outdated' | 'diverged';
