import { posix } from 'node:path';
import {
  AdoptedProjectSchema,
  create,
  DataLoss_Kind,
  type AdoptedProject,
  type ComposeContainer,
  type ComposeContainer_Mount,
  type ContainerDetails,
  type ContainerDetails_ComposeFile,
} from '../../../api/index.js';
import { argv, commandLine, isWithin } from '../../../base/index.js';
import { isAnonymousName } from '../../../specs/kept-mounts.js';
import { digestOfValue } from '../../adoption/model/digests.js';
import { ACCOUNT } from '../../data/model/accounts.js';
import { cleanPath, databaseAt, DATABASES, serverIn, withoutTag } from '../../data/model/index.js';
import { digestOf, plainName } from '../../images/model/image-names.js';
import { payloadMounts, writtenSource } from './adopted.js';
import { repositoryFor } from './builds.js';
import { bindsOf } from './folder-roots.js';
import { settingsText } from './folder-settings.js';
import type { FoundProject } from './found-projects.js';
import { digestAt, digestInCheckout, hasFilesAt, type CheckoutPaths } from './node-files.js';
import { isGlobal, isJob, replicasOf, type Mount, type NamedService, type Project } from './project.js';
import type { Remarks } from './remarks.js';
import { swarmName } from './swarm-names.js';
import { unmatchedObstacle } from './unmatched-containers.js';

/** A container that Compose has created, together with the project's service that will replace it in a takeover. */
export interface MatchedContainer {
  readonly namedService: NamedService;
  readonly container: ComposeContainer;
  readonly details: ContainerDetails;
}

interface Facts extends CheckoutPaths {
  /** The paths of this checkout that a service of any profile may write to. Undefined if that is unknown. */
  readonly writableSources: readonly string[] | undefined;
}

/**
 * Matches Compose's containers with the project's services, and returns the running containers first. A running
 * container that matches no service is refused, because the takeover would cut it off from the project's services.
 */
export function matchContainers(
  project: Project,
  all: readonly ContainerDetails[],
  remarks: Remarks,
): readonly MatchedContainer[] {
  const matches = all.flatMap((details): MatchedContainer | [] => {
    const { container } = details;
    if (container === undefined) return [];
    const name = swarmName(container.service);
    const service = project.services[name];
    if (service !== undefined && !container.isOneOff)
      return { namedService: { name, service, project }, container, details };
    if (container.isRunning) remarks.refuse(`container ${container.name}`, unmatchedObstacle(project, details, all));
    return [];
  });
  return matches.toSorted((a, b) => Number(b.container.isRunning) - Number(a.container.isRunning));
}

/**
 * Selects the containers that a takeover compares with their services: all running containers, and one stopped
 * container for each service that has no running container.
 */
export function comparedContainers(matches: readonly MatchedContainer[]): readonly MatchedContainer[] {
  const isFirstOfService = (matched: MatchedContainer): boolean =>
    matches.find(({ namedService }) => namedService.name === matched.namedService.name) === matched;
  return matches.filter((matched) => matched.container.isRunning || isFirstOfService(matched));
}

/**
 * Makes the record of a takeover. It lists the volumes, node paths, images and aliases that the stack must use instead
 * of those in the Compose files, so that the services continue with the data of Compose's containers.
 */
export function adoptionOf(
  project: Project,
  { name, node, directory }: FoundProject,
  matches: readonly MatchedContainer[],
  facts: Facts,
  remarks: Remarks,
): AdoptedProject {
  const byService = Map.groupBy(matches, ({ namedService }) => namedService.name);
  const firsts = [...byService.values()].flatMap(([first]) => first ?? []);
  for (const matched of firsts) checkMounts(matched, remarks);
  for (const matched of firsts.filter(isDatabase)) checkAccount(matched, node.hostname, remarks);
  for (const matched of matches) checkReplacedPaths(matched, node.hostname, remarks);
  const volumes = Object.entries(project.volumes ?? {}).flatMap(([key, { name: written }]) => {
    const isOfKey = ({ type, source }: Mount): boolean => type === 'volume' && source === key;
    const mounted = new Set(
      firsts.flatMap(({ namedService, container }) =>
        (namedService.service.volumes ?? [])
          .filter(isOfKey)
          .flatMap((mount) => mountedAs(container, mount)?.source ?? []),
      ),
    );
    if (mounted.size > 1)
      remarks.refuse(`volumes.${key}`, `the containers have ${[...mounted].join(' and ')} for it: ${SAME_FILES}`);
    const [used = node.volumes.find((one) => one.project === name && one.key === key)?.name ?? written] = mounted;
    return used === written ? [] : { written, name: used };
  });
  return create(AdoptedProjectSchema, {
    stack: project.name,
    project: name,
    nodeId: node.nodeId,
    directory,
    services: [...byService.keys()],
    volumes,
    anonymousVolumes: [...byService.values()].flatMap((replicas) => anonymousVolumesOf(replicas, node.nodeId, remarks)),
    binds: keptBinds(project, firsts, facts, remarks),
    images: firsts.flatMap(keptImage),
    aliases: matches.flatMap(keptName),
    composeFiles: composeFilesOf(matches).flatMap(({ path, isMissing }) => (isMissing ? [] : path)),
  });
}

/** Finds the container's mount that has the same target and type as this mount from the Compose files. */
export function mountedAs({ mounts }: ComposeContainer, { type, target }: Mount): ComposeContainer_Mount | undefined {
  return mounts.find((one) => one.type === type && cleanPath(one.target) === cleanPath(target));
}

/**
 * The registry's digest of the image that the container runs. Undefined if the engine lists none for that repository.
 */
export function runningDigest({ image, imageDigests }: ContainerDetails): string | undefined {
  const repository = withoutTag(plainName(image));
  return digestOf(imageDigests.find((one) => plainName(one).startsWith(`${repository}@`)) ?? '');
}

/** Whether the container seems to be a database server, judged by its writable mounts, its command and its image. */
export function isDatabase({
  namedService,
  container,
  details: { image, entrypoint, command },
}: MatchedContainer): boolean {
  const written = container.mounts.filter(({ readOnly }) => !readOnly);
  // An anonymous volume at a database's path proves nothing: any image that is built on a database's image inherits its
  // VOLUME.
  const hasPath = written.some(({ source, target }) => databaseAt(target) !== undefined && !isAnonymousName(source));
  const isServer =
    serverIn([...entrypoint, ...command].join(' ')) !== undefined ||
    DATABASES.some(({ images }) => images.test(posix.basename(withoutTag(image))));
  return !isJob(namedService) && written.length > 0 && (hasPath || isServer);
}

/**
 * All Compose files that the containers were created from. Compose does not recreate unchanged containers, so a single
 * container may list only some of the files.
 */
export function composeFilesOf(matches: readonly MatchedContainer[]): readonly ContainerDetails_ComposeFile[] {
  const lists = comparedContainers(matches).map(({ details }) => details.composeFiles);
  const files = lists.toSorted((a, b) => b.length - a.length).flat();
  return [...new Map(files.map((file) => [file.path, file])).values()];
}

const SAME_FILES = 'deploy the files that Compose runs, or apply these with docker compose up first';

function writtenAt({ service }: NamedService, target: string): Mount | undefined {
  return service.volumes?.find((mount) => cleanPath(mount.target) === cleanPath(target));
}

/**
 * Refuses the takeover if the container has a writable mount that the Compose files lack, because the service would
 * lose the data in that mount. Volumes at paths that the files do not mention are left to `anonymousVolumesOf`.
 */
function checkMounts({ namedService, container }: MatchedContainer, remarks: Remarks): void {
  for (const { type, source, target, readOnly } of container.mounts) {
    const written = writtenAt(namedService, target);
    if (readOnly || type === 'tmpfs' || (written?.type ?? 'volume') === type) continue;
    const text = `${container.name} writes to ${source} at ${target}, which these files do not mount: ${SAME_FILES}`;
    remarks.refuse(`services.${namedService.name}.volumes`, text);
  }
}

/**
 * Refuses the takeover if the files give a database another password, user or name than its container has. The leader
 * refuses that in later deployments, but has no earlier spec here. The stack would come up and reject its clients.
 */
function checkAccount(
  { namedService, container, details }: MatchedContainer,
  hostname: string,
  remarks: Remarks,
): void {
  const { name, service, project } = namedService;
  for (const [variable, digest] of Object.entries(details.variables)) {
    const value = service.environment?.[variable];
    const plain = variable.replace(/_FILE$/, '');
    const isReadOnce = DATABASES.some(({ firstStartVariables }) => firstStartVariables?.test(plain));
    // An empty password is a loss of its own.
    if (!isReadOnce || !ACCOUNT.test(variable) || !value) continue;
    if (plain !== variable && details.editedTargets.includes(value)) {
      const source = container.mounts.find(({ target }) => target === value)?.source;
      remarks.lose(DataLoss_Kind.SETTING, {
        name: `${project.name}_${name}.${variable}`,
        text: `${source} on ${hostname} was edited after ${container.name} started. Its database reads ${variable} only at its first start, so it may reject its clients`,
        remedy: 'make sure that the file has the value that the database has, and run docker compose restart there',
      });
    }
    if (digestOfValue(value) === digest) continue;
    const inspection = commandLine(argv`docker inspect --format ${'{{.Config.Env}}'} ${container.name}`);
    remarks.lose(DataLoss_Kind.SETTING, {
      name: `${project.name}_${name}.${variable}`,
      text: `${container.name} has another value in ${variable}, which its database reads only at its first start, so it would reject its clients`,
      remedy: `adopt with that value, and change it afterwards; to see it, run on ${hostname}: ${inspection}`,
    });
  }
}

/**
 * Refuses the takeover if the container writes to a directory that is no longer at its path, because the stack can only
 * mount the path. For a single file the user may accept that: editors and git replace files, and the new one is often meant.
 */
function checkReplacedPaths(
  { namedService, container, details }: MatchedContainer,
  hostname: string,
  remarks: Remarks,
): void {
  for (const { source, target, openPath, isDirectory } of details.replacedPaths) {
    const cause = `${source} on ${hostname} is no longer what ${container.name} has at ${target}`;
    const restart = commandLine(argv`docker restart ${container.name}`);
    if (!isDirectory) {
      remarks.lose(DataLoss_Kind.DATA, {
        name: source,
        text: `${cause}, and the old file would be gone with that container`,
        remedy: `if you need it, copy ${openPath} there; then run ${restart}`,
      });
      continue;
    }
    const remedy = `put that directory back, or copy what you need from ${openPath} there and then run ${restart}`;
    remarks.refuse(
      `services.${namedService.name}.volumes`,
      `${cause}, so the stack would start without those files: ${remedy}`,
    );
  }
}

/**
 * Lists, for the takeover's record, the volumes of a service's container that the Compose files do not name: anonymous
 * volumes, those of the image, and named volumes that were removed from the files. Only a service with one replica
 * keeps them. For other services, an anonymous volume is left behind, and a named volume is refused.
 */
function anonymousVolumesOf(replicas: readonly MatchedContainer[], nodeId: string, remarks: Remarks) {
  return replicas.flatMap(({ namedService, container }) =>
    container.mounts.flatMap(({ type, source, target }) => {
      const written = writtenAt(namedService, target);
      if (type !== 'volume' || written?.source !== undefined || (written === undefined && isJob(namedService)))
        return [];
      if (replicas.length === 1 && replicasOf(namedService.service) <= 1 && !isGlobal(namedService.service))
        return { service: namedService.name, target: cleanPath(target), source };
      const key = `services.${namedService.name}.volumes`;
      if (!isAnonymousName(source))
        remarks.refuse(key, `these files do not mount ${source} at ${target}: ${SAME_FILES}`);
      const outcome = `the replicas of ${namedService.name} start with an empty ${target}`;
      remarks.leave({ volume: source, nodeId, outcome, remedy: 'to keep such files, use a named volume' });
      return [];
    }),
  );
}

/**
 * What a takeover does with a bind mount. `kept`: the stack mounts the server's path instead of the one in the file.
 * `copied`: it gets a copy from this checkout. `in place`: it uses the same files as the container, without any help.
 */
type BindFate = 'kept' | 'copied' | 'in place';

/**
 * Lists the bind mounts that keep their path on the node after the takeover: this checkout does not have the same files
 * as the container, or the server fills the folder. The project's writable folders are not listed, because they become
 * volumes. All other mounts of the project's files become copies, and get a note.
 */
function keptBinds(project: Project, matches: readonly MatchedContainer[], facts: Facts, remarks: Remarks) {
  const own = bindsOf(project, facts);
  const writable = own.flatMap(({ mount, source }) => (mount.read_only === true ? [] : source));
  const copied = new Map<string, string>();
  const binds = matches.flatMap(({ namedService, container, details }) => {
    const payloads = payloadMounts(namedService);
    const fateOf = (mount: Mount, running: ComposeContainer_Mount): BindFate => {
      const source = cleanPath(mount.source ?? '');
      const isPayload = payloads.includes(mount);
      const isSent = facts.deployTarget.isRemote === true && (isPayload || own.some((bind) => bind.mount === mount));
      if (!isSent) {
        const isOtherPath = source !== cleanPath(running.source);
        if (isOtherPath) return 'kept';
        return isPayload ? 'copied' : 'in place';
      }
      const isPartOfVolume = !isPayload && writable.some((folder) => folder !== source && isWithin(source, folder));
      if (isPartOfVolume) return 'in place';
      if (writable.includes(source)) {
        // Only a folder can become a volume.
        const isSingleFile = details.fileTargets.includes(running.target);
        return isSingleFile ? 'kept' : 'in place';
      }
      const digest = details.fileDigests[running.target];
      const isSameInCheckout = digest !== undefined && digest === digestAt(source, facts);
      return isSameInCheckout && !isFilledByServer(source, writable, facts) ? 'copied' : 'kept';
    };
    return [...(namedService.service.volumes ?? []), ...payloads].flatMap((mount) => {
      const running = mount.type === 'bind' && mount.source ? mountedAs(container, mount) : undefined;
      if (running === undefined) return [];
      const { source = '' } = mount;
      const written = writtenSource(source, facts);
      const fate = fateOf(mount, running);
      if (fate === 'copied' && facts.settings.get(source)?.from === undefined) copied.set(written, running.source);
      if (fate !== 'kept') return [];
      const nodeDigest = details.fileDigests[running.target] ?? '';
      return { written, source: running.source, nodeDigest, checkoutDigest: digestInCheckout(source, facts) ?? '' };
    });
  });
  for (const { written } of binds) copied.delete(written);
  const remedy = `to keep them arriving, write ${settingsText('from', copied)}`;
  for (const written of copied.keys())
    remarks.note('server-copy', written, 'the stack gets a copy, so later changes on the server no longer arrive', {
      remedy,
    });
  return binds;
}

/**
 * Whether something on the server is meant to write to a path that the stack only reads, as certbot does to its webroot.
 * The signs are a folder with only placeholders, and a writable mount of a service whose profile is off.
 * @param active the writable paths of the stack's own services.
 */
function isFilledByServer(source: string, active: readonly string[], facts: Facts): boolean {
  const isOverlapping = (path: string): boolean => isWithin(source, path) || isWithin(path, source);
  const hasWriter = facts.writableSources?.some((path) => !active.includes(path) && isOverlapping(path)) ?? true;
  return hasWriter || !hasFilesAt(source, facts);
}

/**
 * Returns the record's entry that makes the service keep its container's image, or nothing if no entry is needed.
 * Usually none is, because the tag or digest still finds that image. If the Compose files now name another image, only
 * a database keeps the old image.
 */
function keptImage(matched: MatchedContainer) {
  const { namedService, details } = matched;
  const { image, imageId, hasTagMoved } = details;
  const written = namedService.service.image ?? '';
  const digest = runningDigest(details);
  const isFromHere = repositoryFor(namedService) !== undefined;
  const hasSameName = !isFromHere && plainName(written) === plainName(image);
  const isFoundByName = !isFromHere && (digest !== undefined || !hasTagMoved);
  const needsRecord = hasSameName ? !isFoundByName : isDatabase(matched);
  if (!needsRecord || imageId === '') return [];
  const exact = digest === undefined || image.includes('@') ? image : `${image}@${digest}`;
  return { service: namedService.name, written, image: isFoundByName ? exact : imageId };
}

/**
 * Returns the record's entry that keeps the container's name as a network alias of the service. A name such as
 * `shop-db-1` may still be used as a host name in a variable, in a database or by another project.
 */
function keptName({ namedService, container }: MatchedContainer) {
  return container.name === namedService.service.container_name
    ? []
    : { service: namedService.name, name: container.name };
}
