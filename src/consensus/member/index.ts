export * from './initial-state.js';
export type { LoggedChange } from './logged-changes.js';
export * from './options.js';
export * from './raft-node.js';
export { readMemberState } from './read-state.js';
export * from './removal.js';
export { decodeSnapshot } from './snapshot-message.js';
export { newMemberId } from './term-start.js';
export { outdatedCause, OutdatedMark } from './outdated-log.js';
