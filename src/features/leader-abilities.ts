// The ways in which a client finds out what the leader can do. Released leaders announce only some of it.
import { Mount_Type, type Node } from '../api/index.js';
import { Code, isSwarmError } from '../base/index.js';
import { isStockOrOlder } from '../specs/older-managers.js';
import type { Connection } from './connection.js';
import { DATA_LABEL } from './data/model/index.js';

type ExplainAccess = Pick<Connection, 'explain' | 'call'>;

/** For `catch`: no answer if the manager does not know the call. */
export function unlessUnknown(error: unknown): undefined {
  if (!isSwarmError(error, Code.UNIMPLEMENTED)) throw error;
  return undefined;
}

/** The leader, if it runs stock Docker or a release that announces no abilities. */
export function olderLeaderAmong(nodes: readonly Node[]): Node | undefined {
  return nodes.find((node) => node.managerStatus?.leader === true && isStockOrOlder(node));
}

/** All our releases have the Explain service, also those that announce no abilities. */
export function isLeaderStock({ explain, call }: ExplainAccess): Promise<boolean> {
  return explain.explainTask({}, call).then(
    () => false,
    (error: unknown) => isSwarmError(error, Code.UNIMPLEMENTED),
  );
}

/** Earlier releases refuse the label for local data if all volumes of a service have options. A plan asks, and changes nothing. */
export async function leaderTiesVolumesWithOptions({ explain, call }: ExplainAccess): Promise<boolean> {
  const volumeOptions = { driverConfig: { options: { size: '1g' } } };
  const mounts = [{ type: Mount_Type.VOLUME, source: 'swarmkit-question', target: '/data', volumeOptions }];
  const spec = {
    annotations: { name: 'swarmkit-question', labels: { [DATA_LABEL]: 'stay' } },
    task: { runtime: { case: 'container' as const, value: { image: 'none', mounts } } },
    mode: { case: 'replicated' as const, value: { replicas: 0n } },
  };
  try {
    await explain.planService({ spec }, call);
    return true;
  } catch (error) {
    // The role deploy may not use such volumes, which the plan of the stack will say.
    if (isSwarmError(error, Code.PERMISSION_DENIED)) return true;
    if (isSwarmError(error, Code.INVALID_ARGUMENT) || isSwarmError(error, Code.UNIMPLEMENTED)) return false;
    throw error;
  }
}
