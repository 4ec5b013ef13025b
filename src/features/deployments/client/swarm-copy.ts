import {
  containerOfSpec,
  create,
  NAMESPACE_LABEL,
  stackOf,
  StoreSnapshotSchema,
  type StackItem,
  type StoreSnapshot,
} from '../../../api/index.js';
import type { Connection } from '../../connection.js';
import { DATA_KIND } from '../../data/model/index.js';
import { MemoryStore } from '../../../store/index.js';

/**
 * Reads the stack's services and the objects that they may refer to: nodes, networks, secrets and configs. Configs are
 * listed with their data, which may be large, so only the stack's own and those that `items` name are read.
 */
export async function stackSurroundings(
  { control, call }: Connection,
  stack: string,
  items: readonly StackItem[] = [],
): Promise<StoreSnapshot> {
  const ofStack = { filters: { labels: { [NAMESPACE_LABEL]: stack } } };
  // Filter by prefix to get the old versions of a config too, which have names such as `site.v1`.
  const namePrefixes = [...new Set(items.flatMap(configNamesIn))];
  const [{ nodes }, { services }, { networks }, { secrets }, own, named] = await Promise.all([
    control.listNodes({}, call),
    control.listServices(ofStack, call),
    control.listNetworks({}, call),
    control.listSecrets({}, call),
    control.listConfigs(ofStack, call),
    namePrefixes.length === 0 ? { configs: [] } : control.listConfigs({ filters: { namePrefixes } }, call),
  ]);
  const configs = [...own.configs, ...named.configs.filter(({ spec }) => stackOf(spec) !== stack)];
  // Use a placeholder for the cluster. The real object contains the join tokens, so reading it is written to the audit
  // log.
  const clusters = [{ id: 'copy', spec: { annotations: { name: 'default' } } }];
  return create(StoreSnapshotSchema, { nodes, services, networks, clusters, secrets, configs });
}

function configNamesIn({ object }: StackItem): readonly string[] {
  if (object.case === 'config') return [object.value.annotations?.name ?? ''];
  if (object.case !== 'service') return [];
  return containerOfSpec(object.value.task)?.configs.map(({ configName }) => configName) ?? [];
}

/** Reads all objects that a plan depends on: `stackSurroundings`, the cluster, and all services, tasks and volumes. */
export async function wholeSwarm(
  connection: Connection,
  stack: string,
  items: readonly StackItem[],
): Promise<StoreSnapshot> {
  const { control, call } = connection;
  const [surroundings, { clusters }, { services }, { tasks }, { volumes }, { resources }] = await Promise.all([
    stackSurroundings(connection, stack, items),
    control.listClusters({}, call),
    control.listServices({}, call),
    control.listTasks({}, call),
    control.listVolumes({}, call),
    control.listResources({ filters: { kind: DATA_KIND } }, call),
  ]);
  return { ...surroundings, clusters, services, tasks, volumes, resources };
}

/** Loads a snapshot into a store, so that the leader's code can read it on the client. */
export function storeOf({ clock }: Connection, swarm: StoreSnapshot): MemoryStore {
  const store = new MemoryStore({}, { clock });
  store.restore(swarm, 0n);
  return store;
}
