export const MOVE_ORDER_LABEL = 'com.swarmkit.move';
export const REBALANCE_LABEL = 'com.swarmkit.rebalance';
