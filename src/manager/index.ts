export type { HttpPoster } from '../features/alerts/manager/index.js';
export { MANAGER_SUBSYSTEM } from './cluster-objects.js';
export { DataKey, storedDataKeys, withoutDataKeys } from './data-key.js';
export { kekOf } from './kek-watcher.js';
export * from './manager.js';
export type { GroupStatus, RaftGroup } from '../consensus/group/index.js';
export { leaveGroup, NOT_JOINED, saysRemoved } from '../consensus/transport/index.js';
export { damageIn, type Aead } from '../consensus/log/index.js';
export { NODE_REMOVED, nodeRemoved, REMOVED } from '../consensus/member/index.js';
