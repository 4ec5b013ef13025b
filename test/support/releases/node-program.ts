/**
 * What each release records as `node.cjs.br`: its node, its manager, and its error classes, which the simulated disk,
 * network and executor throw.
 */
export { ExitError, TemporaryError } from '../../../src/agent/exec/index.js';
export { SwarmError } from '../../../src/base/index.js';
export { Node } from '../../../src/node/index.js';
export * as managerCode from '../../../src/node/manager-code.js';
