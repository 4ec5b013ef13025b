import { create, NAMESPACE_LABEL, StoreSnapshotSchema, type StoreSnapshot } from '../../../api/index.js';
import { DATA_KIND } from '../../../features/data/model/index.js';
import { MemoryStore } from '../../../store/index.js';
import type { Session } from '../session.js';

/** What the docker command reads when it deploys this stack. Secrets come without their data. */
export async function stackSurroundings({ control, call }: Session, stack: string): Promise<StoreSnapshot> {
  const [{ nodes }, { services }, { networks }, { secrets }, { configs }] = await Promise.all([
    control.listNodes({}, call),
    control.listServices({ filters: { labels: { [NAMESPACE_LABEL]: stack } } }, call),
    control.listNetworks({}, call),
    control.listSecrets({}, call),
    control.listConfigs({}, call),
  ]);
  // The real one would come with the join tokens, and reading those is audited.
  const clusters = [{ id: 'copy', spec: { annotations: { name: 'default' } } }];
  return create(StoreSnapshotSchema, { nodes, services, networks, clusters, secrets, configs });
}

/** All that a plan depends on. */
export async function wholeSwarm(session: Session, stack: string): Promise<StoreSnapshot> {
  const { control, call } = session;
  const [surroundings, { clusters }, { services }, { tasks }, { volumes }, { resources }] = await Promise.all([
    stackSurroundings(session, stack),
    control.listClusters({}, call),
    control.listServices({}, call),
    control.listTasks({}, call),
    control.listVolumes({}, call),
    control.listResources({ filters: { kind: DATA_KIND } }, call),
  ]);
  return { ...surroundings, clusters, services, tasks, volumes, resources };
}

export function storeOf({ clock }: Session, swarm: StoreSnapshot): MemoryStore {
  const store = new MemoryStore({}, { clock });
  store.restore(swarm, 0n);
  return store;
}
