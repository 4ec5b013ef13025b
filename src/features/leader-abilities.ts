// How a client finds out what the leader runs: swarmd or stock Docker.
import type { Node } from '../api/index.js';
import { Code, isSwarmError } from '../base/index.js';
import { isStock } from '../specs/node-programs.js';

/** For `catch`: returns undefined if the manager does not implement the call, and rethrows other errors. */
export function unlessUnknown(error: unknown): undefined {
  if (!isSwarmError(error, Code.UNIMPLEMENTED)) throw error;
  return undefined;
}

/** Whether the leader is known to run stock Docker. */
export function isLeaderStock(nodes: readonly Node[]): boolean {
  return nodes.some((node) => node.managerStatus?.leader === true && isStock(node));
}
