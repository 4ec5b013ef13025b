/** Deployments of whole stacks: the leader plans them, writes them, and follows them to their end. */
export { basisOf } from './basis.js';
export { lostMajorities } from './checks/member-changes.js';
export { NodeLosses } from './node-losses.js';
export { lossesOfSecret } from './checks/passwords.js';
export { lossesOfRepositorySecret } from './checks/repository-passwords.js';
export { checkServiceLosses, checkServiceRequest } from './check-service.js';
export { needsForecast } from './checks/stranded.js';
export { DeploymentServer, type DeploymentDeps } from './deployment-server.js';
export type { Rehearsal } from './deps.js';
export { deployedService } from './history/stack-deployments.js';
export {
  noRevisions,
  currentRevision,
  readStack,
  readStacks,
  rollbackTarget,
  wholeHistory,
  type Stack,
} from './history/read-stacks.js';
export { serviceChanges, servicePairs, type ServicePair } from './history/revision-changes.js';
export { stackFindings } from './history/stack-findings.js';
export { goBackIfWanted } from './history/stack-requests.js';
export { rollbackChanges } from './history/stack-rollback.js';
export type { RollbackChanges } from './history/stack-revision.js';
export { itemName, itemsToWrite } from './items.js';
export { judgeDeployment } from './judge.js';
export { lossesOfPlan, planStack, refusalOf } from './plan-stack.js';
export { RELEASES, updateHoldOf } from './releases/effects.js';
export { hasSameLabels, networkObstacle } from './write-network.js';
export { desiredServiceOf } from './write-service.js';
