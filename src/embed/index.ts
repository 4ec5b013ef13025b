/**
 * What `swarmkit-ts/node` exports. docs/start/library.md is its guide.
 * @packageDocumentation
 */
import type { ExecutorCheck } from '../agent/custom/types.js';
import { nodeVersionProblem } from '../base/node-version.js';
import { ClientError } from '../client/types.js';
import type { EmbeddedNode, NodeOptions } from './types.js';

export { inProcessExecutor } from '../agent/custom/in-process.js';
export type { Executor, ExecutorCheck, ExecutorTask, ExecutorUsage } from '../agent/custom/types.js';
export { ClientError } from '../client/types.js';
export type { EmbeddedNode, Invitation, Logger, NodeOptions } from './types.js';

/**
 * Starts a node in this process: it creates a swarm, joins one, or resumes the node in its directory. Resolves once the
 * node takes tasks. A node that resumes and finds no leader within 20 seconds is returned as `pending`.
 * @throws ClientError that names the wrong option, or says why the node cannot start.
 */
export async function startNode(options: NodeOptions): Promise<EmbeddedNode> {
  refuseOldNodeJs();
  // An old Node.js cannot even load this module, and would name no remedy.
  const { start } = await import('./start.js');
  return start(options);
}

/**
 * Tests an executor against the contract: each way in which a task ends, repeated calls, cancellation, a restart, and
 * processes that outlive `stop`.
 * Call it from any test runner. It takes a few seconds.
 * @throws Error that lists each broken rule.
 */
export async function checkExecutor(check: ExecutorCheck): Promise<void> {
  refuseOldNodeJs();
  const { checkOnThisMachine } = await import('./check.js');
  await checkOnThisMachine(check);
}

function refuseOldNodeJs(): void {
  const tooOld = nodeVersionProblem('the node');
  if (tooOld !== undefined) throw new ClientError('refused', tooOld);
}
