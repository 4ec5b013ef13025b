import { warningNotice, type Notice, type StackItem, type StackPlan } from '../../../api/index.js';
import { withRetries, type Connection } from '../../connection.js';
import { DATA_KIND, dataRecordIn } from '../../data/model/index.js';
import { listInventory } from '../../inventory/client/index.js';
import { checkPorts, refusalText } from '../../inventory/model/port-conflicts.js';
import { localPorts, meshPorts, newPortUses } from '../../inventory/model/port-uses.js';

/**
 * Checks whether a plain container or a program on a node already uses a port that the stack would newly publish.
 * Returns the plan with one more obstacle for each conflict, and the warnings of that check.
 */
export async function withHeldPorts(
  connection: Connection,
  plan: StackPlan,
  items: readonly StackItem[],
): Promise<{ readonly plan: StackPlan; readonly warnings: readonly Notice[] }> {
  const { control, call } = connection;
  const specs = items.flatMap(({ object }) => (object.case === 'service' ? object.value : []));
  if (specs.every((spec) => meshPorts(spec.endpoint?.ports).length + localPorts(spec).length === 0))
    return { plan, warnings: [] };
  const [{ nodes }, { services }, { resources }] = await withRetries(connection, () =>
    Promise.all([
      control.listNodes({}, call),
      control.listServices({}, call),
      control.listResources({ filters: { kind: DATA_KIND } }, call),
    ]),
  );
  const uses = newPortUses(specs, { nodes, services, records: resources.map(dataRecordIn) });
  const { conflicts, warnings } = await checkPorts(uses, (query) => listInventory(connection, query));
  const obstacles = [...plan.obstacles, ...conflicts.map((one) => `service ${one.service}: ${refusalText(one)}`)];
  return { plan: { ...plan, obstacles }, warnings: [...new Set(warnings.map(({ text }) => text))].map(warningNotice) };
}
