// The containers of a Compose project for which the deployed files have no service.
import type { ContainerDetails } from '../../../api/index.js';
import { argv, commandLine } from '../../../base/index.js';
import { cleanPath, withoutTag } from '../../data/model/index.js';
import { localVolumesOf } from './mounts.js';
import { namedServicesOf, type NamedService, type Project } from './project.js';
import type { Remarks } from './remarks.js';
import { swarmName } from './swarm-names.js';

/**
 * Why such a container prevents a takeover while it runs, and what the user can do.
 * @param all the containers that have the project's name.
 */
export function unmatchedObstacle(
  project: Project,
  details: ContainerDetails,
  all: readonly ContainerDetails[],
): string {
  const { name = '', service = '', directory = '', isOneOff = false } = details.container ?? {};
  const stop = `run ${commandLine(argv`docker stop ${name}`)} on its node`;
  if (isOneOff) return `it is from docker compose run: wait for its end, or ${stop}`;
  const cause = `its service ${service} is not in these files`;
  const folders = all.flatMap((one) => (hasService(project, one) ? (one.container?.directory ?? []) : []));
  if (folders.length > 0 && !folders.includes(directory)) {
    // Compose tells projects apart only by their names.
    const danger = 'if that is another project of the same name, the adoption would replace the network that both use';
    const rename = 'first start that one under another project name, with the present names of its volumes';
    return `${cause}, and it was started in ${directory}, not in ${folders[0]}; ${danger}: ${rename}. Otherwise add its --file, or ${stop}`;
  }
  const successor = successorOf(project, details, all);
  const renamed = successor ? `if ${successor.name} is its new name, keep ${service} for the adoption; otherwise ` : '';
  return `${cause}: ${renamed}add its --profile or --file, or ${stop}`;
}

/**
 * Names the volumes of a stopped container whose service seems to be renamed, if the stack does not get them. Other
 * stopped containers usually belong to a profile that is off, and nothing starts in their place.
 * @param project as the stack will have it, with the volumes that the takeover keeps.
 */
export function noteVolumesOfRenamed(
  project: Project,
  all: readonly ContainerDetails[],
  nodeId: string,
  remarks: Remarks,
): void {
  const mounted = new Set(
    namedServicesOf(project)
      .flatMap(localVolumesOf)
      .map(({ name }) => name),
  );
  for (const details of all.filter((one) => !hasService(project, one))) {
    const { container } = details;
    const successor = successorOf(project, details, all);
    if (container === undefined || container.isOneOff || successor === undefined) continue;
    for (const { type, source, target, readOnly } of container.mounts) {
      if (type !== 'volume' || readOnly || mounted.has(source)) continue;
      const outcome = `${successor.name} starts without it, although ${container.name} has it at ${target}`;
      const remedy = `to keep it, call the service ${container.service} again, or mount it there as an external volume`;
      remarks.leave({ volume: source, nodeId, outcome, remedy });
    }
  }
}

function hasService({ services }: Project, { container }: ContainerDetails): boolean {
  return container !== undefined && swarmName(container.service) in services;
}

/** A service without a container that runs this container's image, or has a mount at one of its writable paths. */
function successorOf(
  project: Project,
  { container, image }: ContainerDetails,
  all: readonly ContainerDetails[],
): NamedService | undefined {
  const names = all.map((one) => swarmName(one.container?.service ?? ''));
  const targets = (container?.mounts ?? []).flatMap(({ target, readOnly }) => (readOnly ? [] : cleanPath(target)));
  return namedServicesOf(project).find(({ name, service }) => {
    const hasSameImage = service.image !== undefined && withoutTag(service.image) === withoutTag(image);
    const hasSamePath = (service.volumes ?? []).some(({ target }) => targets.includes(cleanPath(target)));
    return !names.includes(name) && (hasSameImage || hasSamePath);
  });
}
