export { auditedApi } from './audited-api.js';
export { UserApi } from './user-api.js';
