/** What `swarmkit-ts/simulation` exports: a cluster of real nodes in one process, on virtual time. */
import './sim/require-node-version.js';

export { create } from '@bufbuild/protobuf';
export * from './api/index.js';
export { isUnspecifiedHost, joinHostPort, splitHostPort } from './base/host-port.js';
export * from './base/ip.js';
export { simulatedClient } from './client/simulated-client.js';
export * from './gossip/bootstrap-keys.js';
export * from './rpc/index.js';
export * from './sim/cluster.js';
export { by } from './store/index.js';
// The messages have one of this name too.
export type { HostPort } from './base/index.js';
