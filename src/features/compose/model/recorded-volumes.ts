import {
  declinesToKeep,
  isPerSlot,
  localVolumesOf,
  slotOfVolume,
  slotsAt,
  volumeInSlot,
  volumePattern,
  volumeStorage,
} from '../../data/model/index.js';
import { pinningVolumesOf, staysWithData, type DeployTarget } from './placement.js';
import {
  isGlobal,
  isJob,
  namedServicesOf,
  replicasOf,
  type Declared,
  type NamedService,
  type Project,
} from './project.js';

/** A local volume of the project whose node the swarm remembers, and the services that mount it. */
export interface RecordedVolume extends Declared {
  readonly key: string;
  /** The name with every template expanded except the slot's. */
  readonly name: string;
  readonly users: readonly NamedService[];
}

/** The volumes of services that stay with their data, and those of spread services that want to keep their files. */
export function recordedVolumesOf(project: Project, deployTarget: DeployTarget): readonly RecordedVolume[] {
  const mounts = namedServicesOf(project).flatMap((namedService) =>
    pinningVolumesOf(namedService, deployTarget).flatMap((volume) => {
      const name = patternOf(volume.name, namedService);
      return name !== undefined && isRecorded(volume, namedService, deployTarget) ? { volume, name, namedService } : [];
    }),
  );
  return [...Map.groupBy(mounts, ({ name }) => name).values()].flatMap((ofName) => {
    const users = [...new Set(ofName.map(({ namedService }) => namedService))];
    return ofName.slice(0, 1).map(({ volume, name }) => ({ ...volume, name, users }));
  });
}

/** Whether the swarm remembers the node of each volume that keeps the service on a node. */
export function hasOnlyRecordedVolumes(namedService: NamedService, deployTarget: DeployTarget): boolean {
  return pinningVolumesOf(namedService, deployTarget).every(
    (volume) => patternOf(volume.name, namedService) !== undefined && isRecorded(volume, namedService, deployTarget),
  );
}

/** The pattern of a volume's name. Undefined if the name depends on the node, the task or the service's id. */
export function patternOf(source: string, { name, service, project }: NamedService): string | undefined {
  const annotations = { name: `${project.name}_${name}`, labels: service.deploy?.labels ?? {} };
  return source.includes('.Service.ID') ? undefined : volumePattern(source, '', annotations);
}

/** The volumes of the slots that the deployment adds, unless the swarm has a record of them. */
export function newSlotVolumes(volume: RecordedVolume, deployTarget: DeployTarget): readonly string[] {
  if (!isPerSlot(volume.name)) return [];
  const slots = volume.users.flatMap((user) =>
    slotsAt(replicasOf(user.service), deployTarget.slotTasksOf?.(user) ?? []),
  );
  const names = [...new Set(slots)].map((slot) => volumeInSlot(volume.name, slot));
  return names.filter((name) => isUnknownSlotVolume(name, volume, deployTarget));
}

/** Whether the name is that of a slot's volume which has no record, and which no task has had. */
export function isUnknownSlotVolume(name: string, volume: RecordedVolume, deployTarget: DeployTarget): boolean {
  const slot = slotOfVolume(volume.name, name);
  if (typeof slot !== 'bigint' || deployTarget.records.some((record) => record.volume === name)) return false;
  const tasks = volume.users.flatMap((user) => deployTarget.slotTasksOf?.(user) ?? []);
  return !tasks.some((task) => task.slot === slot && localVolumesOf(task).includes(name) && task.nodeId !== '');
}

function isRecorded(
  { name, driver, driver_opts }: Declared,
  namedService: NamedService,
  deployTarget: DeployTarget,
): boolean {
  if (staysWithData(namedService, deployTarget)) return true;
  if (isGlobal(namedService.service) || isJob(namedService) || declinesToKeep(namedService.service.deploy?.labels))
    return false;
  const storage = volumeStorage(driver, driver_opts);
  return storage === 'plain' || (isPerSlot(name) && storage !== 'memory');
}
