export { controlService } from './control-service.js';
export type {
  Automation,
  ChangeContext,
  ClusterSecurity,
  ControlContext,
  GroupView,
  LossGate,
  ServiceChange,
  ServiceDraft,
  ServiceReview,
} from './deps.js';
export { createNetwork, relabelNetwork } from './network.js';
export { createPayload, updatePayload } from './payload.js';
export { keepsPreviousSpec, withPreviousSpecOf } from './rollback-target.js';
export { checkSecretDriver } from './secret.js';
export { asksForPlan, draftService, removeService, reviewService } from './service.js';
export { checkService, storeService } from './service-write.js';
export { PAYLOAD_BYTES_LIMITS } from './validate-payload.js';
