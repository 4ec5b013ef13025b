import { containerOfSpec, Mount_Type, type DataVolume, type Service, type Task } from '../../../api/index.js';
import { recordedVolumes } from '../../../features/data/client/node-volumes.js';
import { byLastUse, localVolumesOf, mountsVolume, sourcesWith } from '../../../features/data/model/index.js';
import { nodeNames } from '../names.js';
import type { Session } from '../session.js';

interface Removal {
  readonly stack: string;
  /** What is left of the stack. */
  readonly services: readonly Service[];
  readonly tasks: readonly Task[];
  /** The services that stay. */
  readonly others: readonly Service[];
}

/** A line for each volume that the stack leaves behind: where it is, and how to delete it. */
export async function keptVolumes(session: Session, removal: Removal): Promise<readonly string[]> {
  const { stack, services, others } = removal;
  const tasks = byLastUse(removal.tasks);
  const [records, hostnames] = await Promise.all([
    recordedVolumes(session),
    nodeNames(
      session,
      tasks.map(({ nodeId }) => nodeId),
    ),
  ]);
  // After an interrupted removal, only its name ties a volume to the stack.
  const isOwn = ({ name, services: users }: DataVolume): boolean =>
    services.some((service) => mountsVolume(service, name)) || (users.length === 0 && name.startsWith(`${stack}_`));
  const local = new Set([...records.filter(isOwn).map(({ name }) => name), ...tasks.flatMap(localVolumesOf)]);
  const lines = [...local].map((volume) => {
    const record = records.find(({ name }) => name === volume);
    const nodeIds = new Set(tasks.flatMap((task) => (localVolumesOf(task).includes(volume) ? task.nodeId : [])));
    const where = record?.hostname ?? [...nodeIds].map((id) => hostnames.get(id) ?? id).join(', ');
    const user = others.find((service) => mountsVolume(service, volume))?.spec?.annotations?.name;
    if (user !== undefined) return `kept volume ${volume} on ${where}, which service ${user} uses`;
    const forget = record === undefined ? '' : `, then ${session.command} data forget ${volume}`;
    return `kept volume ${volume} on ${where}; to delete its data: docker volume rm ${volume} there${forget}`;
  });
  return [...new Set([...lines, ...services.flatMap((service) => remoteVolumes(session, service))])].sort();
}

function remoteVolumes({ command }: Session, { spec }: Service): readonly string[] {
  const ofCluster = (containerOfSpec(spec?.task)?.mounts ?? []).filter(({ type }) => type === Mount_Type.CLUSTER);
  return [
    ...sourcesWith(spec?.task, 'shared').map(
      (name) => `kept volume ${name}; its data are on the storage of its driver`,
    ),
    ...ofCluster.map(
      ({ source }) => `kept cluster volume ${source}; see ${command} volume ls, and ${command} volume rm`,
    ),
  ];
}
