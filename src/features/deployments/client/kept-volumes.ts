import { containerOfSpec, Mount_Type, type DataVolume, type Service, type Task } from '../../../api/index.js';
import type { Connection } from '../../connection.js';
import { recordedVolumes } from '../../data/client/node-volumes.js';
import { byLastUse, localVolumesOf, mountsVolume, sourcesWith } from '../../data/model/index.js';

/**
 * A volume whose data stay when its stack is removed. A `local` volume is on a node's disk, a `shared` one on storage
 * that several nodes mount, and a `cluster` volume belongs to a CSI plugin.
 */
export type KeptVolume =
  | { readonly kind: 'shared' | 'cluster'; readonly name: string }
  | {
      readonly kind: 'local';
      readonly name: string;
      /** The node that holds the data. Undefined unless the swarm has recorded the volume's node. */
      readonly hostname: string | undefined;
      /** The nodes on which the stack's tasks have mounted the volume. */
      readonly nodeIds: readonly string[];
      /** The name of a service outside the stack that also mounts the volume. */
      readonly user: string | undefined;
    };

interface Removal {
  readonly stack: string;
  /** The stack's services and tasks. An earlier, interrupted removal may have removed some already. */
  readonly services: readonly Service[];
  readonly tasks: readonly Task[];
  /** The services outside the stack. */
  readonly others: readonly Service[];
}

/** Lists the volumes of a stack that is about to be removed, so that the user learns where its data stay. */
export async function keptVolumes(connection: Connection, removal: Removal): Promise<readonly KeptVolume[]> {
  const { stack, services, others } = removal;
  const tasks = byLastUse(removal.tasks);
  const records = await recordedVolumes(connection);
  // After an interrupted removal, no service may mount the volume any more. It is then recognized by the prefix of its
  // name.
  const isOwn = ({ name, services: users }: DataVolume): boolean =>
    services.some((service) => mountsVolume(service, name)) || (users.length === 0 && name.startsWith(`${stack}_`));
  const local = new Set([...records.filter(isOwn).map(({ name }) => name), ...tasks.flatMap(localVolumesOf)]);
  const kept = [...local].map(
    (name): KeptVolume => ({
      kind: 'local',
      name,
      hostname: records.find((record) => record.name === name)?.hostname,
      nodeIds: [...new Set(tasks.flatMap((task) => (localVolumesOf(task).includes(name) ? task.nodeId : [])))],
      user: others.find((service) => mountsVolume(service, name))?.spec?.annotations?.name,
    }),
  );
  return [...kept, ...services.flatMap(remoteVolumes)];
}

function remoteVolumes({ spec }: Service): readonly KeptVolume[] {
  const clusterMounts = (containerOfSpec(spec?.task)?.mounts ?? []).filter(({ type }) => type === Mount_Type.CLUSTER);
  return [
    ...sourcesWith(spec?.task, 'shared').map((name) => ({ kind: 'shared', name }) as const),
    ...clusterMounts.map(({ source }) => ({ kind: 'cluster', name: source }) as const),
  ];
}
