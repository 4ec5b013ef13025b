/** Networks between nodes: what swarmd wants, and the network process that keeps the machine that way. */
export * from './daemon.js';
export { BLOCK, ENCRYPTED_SOURCE_PORT } from './encryption-plan.js';
export * from './items.js';
export { isRouted, overlaysOf, type SeenContainer } from './local-task.js';
export * from './machine.js';
export * from './node-spec.js';
export * from './overlay.js';
export type { OpenTunnelSocket } from './path-probes.js';
export * from './plan.js';
export type { NetworkService } from './service.js';
export type { GivenAddresses } from './spec-changes.js';
export type { WayEnds } from './ways.js';
export { MachineError } from './machine-error.js';
