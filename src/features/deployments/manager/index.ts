/** Deployments of whole stacks: the leader plans them, writes them, and follows them to their end. */
export { basisOf } from './basis.js';
export { DeploymentServer, type DeploymentDeps } from './deployment-server.js';
export type { Rehearsal } from './deps.js';
export { itemName, itemsToWrite } from './items.js';
export { judgeDeployment } from './judge.js';
export { planStack, refusalOf } from './plan-stack.js';
export { hasSameLabels, networkObstacle } from './write-network.js';
export { wishFor } from './write-service.js';
