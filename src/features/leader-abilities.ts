// The ways in which a client finds out what the leader can do. Released leaders announce only some of it.
import type { Node } from '../api/index.js';
import { Code, isSwarmError } from '../base/index.js';
import { hasAbility, type Ability } from '../specs/abilities.js';
import { isStock } from '../specs/node-programs.js';
import type { Connection } from './connection.js';

type ExplainAccess = Pick<Connection, 'explain' | 'call'>;

/** For `catch`: returns undefined if the manager does not implement the call, and rethrows other errors. */
export function unlessUnknown(error: unknown): undefined {
  if (!isSwarmError(error, Code.UNIMPLEMENTED)) throw error;
  return undefined;
}

/** The leader, if it runs stock Docker or a release that announces no abilities. */
export function olderLeaderAmong(nodes: readonly Node[]): Node | undefined {
  return nodes.find((node) => node.managerStatus?.leader === true && isStock(node));
}

/** Whether the leader is known to lack the ability. */
export async function leaderLacks(
  { control, call }: Pick<Connection, 'control' | 'call'>,
  ability: Ability,
): Promise<boolean> {
  const { nodes } = await control.listNodes({}, call);
  return nodes.some((node) => node.managerStatus?.leader === true && !hasAbility(node, ability));
}

/** Whether the leader runs stock Docker. All our releases have the Explain service, even those without abilities. */
export function isLeaderStock({ explain, call }: ExplainAccess): Promise<boolean> {
  return explain.explainTask({}, call).then(
    () => false,
    (error: unknown) => isSwarmError(error, Code.UNIMPLEMENTED),
  );
}
