/** What a client does with a stack: it plans, deploys, follows, rolls back and removes it. */
export { examineFailure, type Aftermath } from './automatic-rollback.js';
export { followDeployment, followingRecord, type Following } from './follow.js';
export type { KeptVolume } from './kept-volumes.js';
export { emptyStack, planDeployment } from './plan-deployment.js';
export type { PlannedDeployment } from './planned-deployment.js';
export { planRollback, type PlannedRollback } from './plan-rollback.js';
export { readDeployments } from './records.js';
export { RemovalsRefused, removeStack, type RemovalEvent } from './remove-stack.js';
export { awaitRollbackPlan, submitRollback } from './roll-back.js';
export { planStoredNetworks } from './stored-networks.js';
export {
  orderOf,
  PlanOutdated,
  StackBusy,
  submitDeployment,
  type Agreed,
  type Submission,
  type SubmitEvent,
} from './submit.js';
export { stackSurroundings, storeOf } from './swarm-copy.js';
