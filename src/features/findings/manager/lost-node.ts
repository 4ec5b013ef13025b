import { containerOfSpec, isDown, Mount_Type, nodeFindingId, nodeName, type Task } from '../../../api/index.js';
import { listOf, remedy, type Remedy } from '../../../base/index.js';
import { replicasWithoutNode } from '../../../specs/awaited-nodes.js';
import { withoutPins } from '../../../specs/data-pin.js';
import type { Replica } from '../../../specs/replicas.js';
import { by, type ReadTransaction } from '../../../store/index.js';
import { dataCauseId } from '../../data/manager/index.js';
import type { ServiceFacts } from './shortage.js';

/** What to do for a task that waits for a lost node, to which its bind mounts have tied it. */
export function lostNodeRemedy(tx: ReadTransaction, { nodeId, spec }: Task): Remedy | undefined {
  const mounts = containerOfSpec(spec)?.mounts ?? [];
  const paths = mounts.flatMap(({ type, source }) => (type === Mount_Type.BIND ? source : []));
  const constraints = withoutPins(spec?.placement?.constraints ?? []);
  const [homeId] = constraints.flatMap((one) => /^node\.id==(.+)/.exec(one)?.[1] ?? []);
  if (nodeId !== '' || homeId === undefined || paths.length === 0) return undefined;
  const home = tx.get('node', homeId);
  if (home !== undefined && !isDown(home)) return undefined;
  const place = home === undefined ? 'a node that was removed' : `${nodeName(home)}, which is down`;
  return remedy(
    `it mounts ${listOf(paths)} of ${place}`,
    'copy that to another node, write a constraint on its node.hostname, and deploy again',
  );
}

/** The id of the finding about a node, if these replicas are missing only because they wait for nodes. */
export function lostNodeCauseId(
  { tx, service }: Pick<ServiceFacts, 'tx' | 'service'>,
  idle: readonly (Replica | undefined)[],
): string | undefined {
  const tasks = idle.flatMap((replica) => replica?.tasks ?? []);
  const waiting = replicasWithoutNode(service, tasks, () => tx.find('node', by.all()));
  const causeIds = idle.map((replica) => {
    const [task] = replica?.live ?? [];
    if (task === undefined) return undefined;
    const ofData = dataCauseId(tx, task);
    // The remedy for the node does not cover bind mounts.
    if (ofData !== undefined || lostNodeRemedy(tx, task) !== undefined) return ofData;
    const node = waiting.get(replica?.key ?? '')?.node;
    return node !== undefined && isDown(node) ? nodeFindingId(node.id) : undefined;
  });
  return causeIds.includes(undefined) ? undefined : causeIds[0];
}
