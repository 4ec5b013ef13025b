export const DRAIN_LABEL = 'com.swarmkit.drain';
export const MOVE_ORDER_LABEL = 'com.swarmkit.move';
export const MOVE_LABEL = 'com.swarmkit.move.from';
export const MOVE_REASON_LABEL = 'com.swarmkit.move.reason';
export const REBALANCE_LABEL = 'com.swarmkit.rebalance';
