import { create, NodeInventorySchema, type InventoryQuery, type NodeInventory } from '../../api/index.js';
import { holdersOf } from '../../features/inventory/model/index.js';
import { listeningSockets } from '../../platform/sockets/listening-sockets.js';
import type { Directories } from './paths.js';
import { taskSessions } from './usage.js';

/** A node without an engine has only ports to tell. */
export async function processInventory(
  directories: Directories,
  { ports }: InventoryQuery,
  signal: AbortSignal,
): Promise<NodeInventory> {
  const ofTasks = new Set((await taskSessions(directories)).values());
  const sockets = await listeningSockets(ports, signal);
  const foreign = sockets.filter(({ owner }) => owner === undefined || !ofTasks.has(owner.session));
  return create(NodeInventorySchema, { holders: holdersOf(ports, foreign, []) });
}
