// How a client finds out what the leader runs: swarmd, the swarmd of the previous release, or stock Docker.
import { explainStockLeader, nodeName, type Node } from '../api/index.js';
import { Code, isSwarmError, refusal } from '../base/index.js';
import { awaitsUpgrade, isStock } from '../specs/node-programs.js';
import type { Connection } from './connection.js';

/** For `catch`: returns undefined if the manager does not implement the call, and rethrows other errors. */
export function unlessUnknown(error: unknown): undefined {
  if (!isSwarmError(error, Code.UNIMPLEMENTED)) throw error;
  return undefined;
}

/** Whether the leader is known to run stock Docker. */
export function isLeaderStock(nodes: readonly Node[]): boolean {
  return nodes.some((node) => node.managerStatus?.leader === true && isStock(node));
}

/**
 * For the `catch` of a call that is new in this release. If the manager does not know it, the refusal says whether an
 * upgrade is unfinished, or a manager runs stock Docker. `action` follows "cannot".
 */
export function explainAwaitedUpgrade(
  { control, call }: Pick<Connection, 'control' | 'call'>,
  action: string,
): (error: unknown) => Promise<never> {
  return async (error) => {
    unlessUnknown(error);
    const { nodes } = await control.listNodes({}, call);
    const waiting = nodes.filter((node) => node.managerStatus !== undefined && awaitsUpgrade(node)).map(nodeName);
    if (isLeaderStock(nodes) || waiting.length === 0) return explainStockLeader(action)(error);
    const remedy = `run swarmctl node upgrade for ${waiting.sort().join(', ')}`;
    throw refusal(`the swarm cannot ${action} until its managers are upgraded: ${remedy}`);
  };
}
