import { create, ListInventoryResponseSchema, type Inventory } from '../../../api/index.js';
import type { RpcClient } from '../../../rpc/index.js';
import { prefixOf } from '../../previews/model/records.js';
import { granted, hasRole } from '../model/index.js';
import { hasPorts } from './grant.js';
import type { Guard } from './guard.js';
import { factsIn, isOwnName } from './ownership.js';
import { needsRole } from './refusal.js';

type Client = RpcClient<typeof Inventory>;

/** The role deploy learns only which of the ports that it may publish are held, and where its volumes exist. */
export function guardedInventory(client: Client, guard: Guard): Partial<Client> {
  return {
    listInventory: async ({ ports = [], volumes = [], nodeIds = [] }, options) => {
      const { user, swarm } = guard;
      if (!hasRole(user, 'deploy')) throw needsRole(user, 'asking the nodes for ports and volumes', 'deploy');
      const isOfNewPreview = (stack: string): boolean => !guard.ownsStack(stack) && guard.mayDeploy(stack);
      const mayMount = (name: string): boolean =>
        granted(user, 'volumes').includes(name) ||
        isOfNewPreview(prefixOf(name) ?? '') ||
        swarm.store.view((tx) => isOwnName({ user, facts: factsIn(tx) }, name));
      const allowed = {
        ports: ports.filter(({ port }) => hasPorts(user, `${port}`)),
        volumes: volumes.filter(mayMount),
      };
      const { nodes } = await client.listInventory({ ...allowed, nodeIds }, options);
      return create(ListInventoryResponseSchema, {
        nodes: nodes.map((node) => ({
          nodeId: node.nodeId,
          hostname: node.hostname,
          unanswered: node.unanswered,
          holders: node.holders.map(({ port }) => ({ port })),
          volumes: node.volumes.map(({ name }) => ({ name })),
        })),
      });
    },
  };
}
