import type { MessageInitShape } from '@bufbuild/protobuf';

import type { InventoryQuerySchema, NodeInventory } from '../../../api/index.js';
import { withRetries, type Connection } from '../../connection.js';
import { unlessUnknown } from '../../leader-abilities.js';

/**
 * Has the leader ask nodes what they have, such as volumes or ports in use. Undefined under a stock leader,
 * which does not know the call.
 */
export async function listInventory(
  connection: Connection,
  query: MessageInitShape<typeof InventoryQuerySchema>,
): Promise<readonly NodeInventory[] | undefined> {
  const { inventory, call } = connection;
  return (await withRetries(connection, () => inventory.listInventory(query, call)).catch(unlessUnknown))?.nodes;
}
