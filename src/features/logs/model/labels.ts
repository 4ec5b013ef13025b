/** On a container: `off` keeps its output out of the stored logs. */
export const LOGS_LABEL = 'com.swarmkit.logs';

/** On the cluster: the maximum age of stored lines. */
export const KEEP_LOGS_LABEL = 'com.swarmkit.keep-logs';
/** On the cluster: the maximum size of stored lines on each node, in bytes. */
export const KEEP_LOGS_SIZE_LABEL = 'com.swarmkit.keep-logs-size';

/** On a node's engine: the path of a damaged log store, which the node has renamed. */
export const DAMAGED_LOGS_LABEL = 'com.swarmkit.damaged-logs';

/** On a node's engine: the ids of running tasks whose logs the engine cannot read, separated by commas. */
export const UNREADABLE_LOGS_LABEL = 'com.swarmkit.unreadable-logs';
