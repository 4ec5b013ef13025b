import { containerOfSpec, isDown, Mount_Type, nodeName, type Task } from '../../../api/index.js';
import { listOf, remedy, type Remedy } from '../../../base/index.js';
import { withoutPins } from '../../../specs/data-pin.js';
import type { ReadTransaction } from '../../../store/index.js';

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
