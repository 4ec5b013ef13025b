import { nameServerWarnings, needsIngress, withoutMesh, type Service, type ServiceSpec } from '../../../api/index.js';
import { labelWarnings } from '../../labels/manager/index.js';
import { askStockManagerWarnings } from '../../labels/model/label-losses.js';
import type { Connection } from '../../connection.js';
import { orderWarnings } from '../../start-order/model/index.js';

/**
 * Warns of parts of a stored service's spec that will not work as written: labels, name servers and the start order.
 */
export async function serviceWarnings({ control, call }: Connection, { spec }: Service): Promise<readonly string[]> {
  const stockManagerWarnings = await askStockManagerWarnings(spec, (wanted) => control.listNodes(wanted, call));
  const startOrderWarnings = await orderWarnings(control, spec, call);
  return [...labelWarnings(spec), ...nameServerWarnings(spec), ...stockManagerWarnings, ...startOrderWarnings];
}

/**
 * Warns if the service publishes ports through the routing mesh, but the swarm has no mesh, because all its nodes run
 * tasks as plain processes.
 * @param hostMode how the user's command publishes a port in host mode, such as `--publish-mode host`. The warning
 * suggests that.
 */
export async function portWarnings(
  { control, call }: Pick<Connection, 'control' | 'call'>,
  spec: ServiceSpec | undefined,
  hostMode: string,
): Promise<readonly string[]> {
  if (!needsIngress(spec)) return [];
  // The service has been stored already. An error here is ignored, because it would look as if the change were refused.
  const { nodes } = await control.listNodes({}, call).catch(() => ({ nodes: [] }));
  const warning = withoutMesh(spec, nodes, hostMode);
  return warning === undefined ? [] : [warning];
}
