/** What `swarmkit-ts/simulation` exports: a cluster of real nodes in one process, on virtual time. */
import './sim/require-node-version.js';

export { create } from '@bufbuild/protobuf';
export { ServiceSpecSchema, TaskState, taskState } from './api/index.js';
export { simulatedClient } from './client/simulated-client.js';
export { SimCluster } from './sim/cluster.js';
export { by } from './store/index.js';
