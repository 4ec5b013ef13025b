export { Rebalancer, type Placement, type RebalanceWish, type RebalancerDeps } from './rebalancer.js';
export type { SpreadMove } from './spread.js';
