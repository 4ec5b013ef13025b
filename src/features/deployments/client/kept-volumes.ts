import {
  containerOfSpec,
  CopyStanding,
  Mount_Type,
  type DataCopy,
  type DataVolume,
  type Service,
  type Task,
} from '../../../api/index.js';
import type { Connection } from '../../connection.js';
import { listCopies } from '../../data/client/copies.js';
import { recordedVolumes } from '../../data/client/node-volumes.js';
import {
  byLastUse,
  holdsLatestFiles,
  isPerSlot,
  localVolumesOf,
  mountsVolume,
  sourcesWith,
  volumePatterns,
} from '../../data/model/index.js';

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
      /** The nodes that have its latest files. */
      readonly nodeIds: readonly string[];
      /** Its copies on all nodes. Undefined under a stock leader. */
      readonly copies?: readonly DataCopy[] | undefined;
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
  const known = new Set([...records.filter(isOwn).map(({ name }) => name), ...tasks.flatMap(localVolumesOf)]);
  const volumes = [...known, ...services.flatMap(volumePatterns).filter(isPerSlot)];
  const listed = volumes.length === 0 ? undefined : await listCopies(connection, { volumes });
  const byVolume = listed && Map.groupBy(listed.copies, ({ volume }) => volume);
  const kept = [...(byVolume?.keys() ?? known)].map((name): KeptVolume => {
    const copies = byVolume?.get(name);
    const record = records.find((one) => one.name === name);
    // Under a stock leader, only the record and the tasks tell where the files are.
    const places =
      copies?.filter((copy) => copy.standing === CopyStanding.CURRENT || holdsLatestFiles(copy)) ??
      (record === undefined ? tasks.filter((task) => localVolumesOf(task).includes(name)) : [record]);
    return {
      kind: 'local',
      name,
      hostname: record?.hostname,
      nodeIds: [...new Set(places.map(({ nodeId }) => nodeId))],
      copies,
      user: others.find((service) => mountsVolume(service, name))?.spec?.annotations?.name,
    };
  });
  return [...kept, ...services.flatMap(remoteVolumes)];
}

function remoteVolumes({ spec }: Service): readonly KeptVolume[] {
  const clusterMounts = (containerOfSpec(spec?.task)?.mounts ?? []).filter(({ type }) => type === Mount_Type.CLUSTER);
  return [
    ...sourcesWith(spec?.task, 'shared').map((name) => ({ kind: 'shared', name }) as const),
    ...clusterMounts.map(({ source }) => ({ kind: 'cluster', name: source }) as const),
  ];
}
