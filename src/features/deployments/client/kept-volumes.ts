import { containerOfSpec, Mount_Type, type DataVolume, type Service, type Task } from '../../../api/index.js';
import type { Connection } from '../../connection.js';
import { recordedVolumes } from '../../data/client/node-volumes.js';
import { byLastUse, localVolumesOf, mountsVolume, sourcesWith } from '../../data/model/index.js';

/** A volume whose data stay when its stack is removed. */
export type KeptVolume =
  | { readonly kind: 'shared' | 'cluster'; readonly name: string }
  | {
      readonly kind: 'local';
      readonly name: string;
      /** The node that holds the data, if the volume has a data record. */
      readonly hostname: string | undefined;
      /** Where tasks have used it. */
      readonly nodeIds: readonly string[];
      /** A service that stays, and uses it. */
      readonly user: string | undefined;
    };

interface Removal {
  readonly stack: string;
  /** What is left of the stack. */
  readonly services: readonly Service[];
  readonly tasks: readonly Task[];
  /** The services that stay. */
  readonly others: readonly Service[];
}

/** The volumes that the stack leaves behind. */
export async function keptVolumes(connection: Connection, removal: Removal): Promise<readonly KeptVolume[]> {
  const { stack, services, others } = removal;
  const tasks = byLastUse(removal.tasks);
  const records = await recordedVolumes(connection);
  // After an interrupted removal, only its name ties a volume to the stack.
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
