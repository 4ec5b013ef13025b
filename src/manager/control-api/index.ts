export { controlService } from './control-service.js';
export type { Automation, ChangeContext, ClusterSecurity, ControlContext, GroupView, ServiceReview } from './deps.js';
export { createNetwork, relabelNetwork } from './network.js';
export { createPayload, updatePayload } from './payload.js';
export { checkSecretDriver } from './secret.js';
export { asksForPlan, removeService, reviewService, storeService } from './service.js';
export { checkStored } from './service-references.js';
export { PAYLOAD_BYTES_LIMITS } from './validate-payload.js';
