export { Rebalancer, type Placement, type RebalanceOptions, type RebalancerDeps } from './rebalancer.js';
export type { SpreadMove } from './spread.js';
