import { nameServerWarnings, needsIngress, withoutMesh, type Service, type ServiceSpec } from '../../../api/index.js';
import { labelWarnings } from '../../labels/manager/index.js';
import { askOlderManagerWarnings } from '../../labels/model/label-losses.js';
import type { Connection } from '../../connection.js';
import { orderWarnings } from '../../start-order/model/index.js';

/** Warns of settings of a stored service that will not work as its spec says. */
export async function serviceWarnings({ control, call }: Connection, { spec }: Service): Promise<readonly string[]> {
  const olderManagerWarnings = await askOlderManagerWarnings(spec, (wanted) => control.listNodes(wanted, call));
  const startOrderWarnings = await orderWarnings(control, spec, call);
  return [...labelWarnings(spec), ...nameServerWarnings(spec), ...olderManagerWarnings, ...startOrderWarnings];
}

/**
 * Warns about published ports if there is no routing mesh.
 * @param hostMode the flag that gives each task a port of its own.
 */
export async function portWarnings(
  { control, call }: Pick<Connection, 'control' | 'call'>,
  spec: ServiceSpec | undefined,
  hostMode: string,
): Promise<readonly string[]> {
  if (!needsIngress(spec)) return [];
  // The service is stored anyway: a failed look-up must not look like a refusal.
  const { nodes } = await control.listNodes({}, call).catch(() => ({ nodes: [] }));
  const warning = withoutMesh(spec, nodes, hostMode);
  return warning === undefined ? [] : [warning];
}
