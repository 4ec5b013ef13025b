import type { AdoptedProject } from '../../../api/index.js';
import { isWithin } from '../../../base/index.js';
import { leadsTo } from '../../adoption/model/handback-mappings.js';
import { cleanPath } from '../../data/model/index.js';
import { projectPath } from '../../folders/model/folder-names.js';
import { managersRunSwarmd } from './defaults.js';
import { bindsOf, type ProjectPaths } from './folder-roots.js';
import { HERE } from './folder-settings.js';
import { localVolumesOf, volumeKeyFor } from './mounts.js';
import { noteNodeFiles, type CheckoutPaths, type KeptMount } from './node-files.js';
import { mountedPayloads } from './payloads.js';
import {
  deployedImage,
  deployedPinOf,
  isConstrained,
  isSpread,
  namesItsNode,
  nodePathOf,
  projectNodeIdOf,
  type DeployTarget,
} from './placement.js';
import {
  isGlobal,
  mapValues,
  replicasOf,
  type Declared,
  type Mount,
  type NamedService,
  type PayloadUse,
  type Project,
  type ProjectService,
} from './project.js';
import { hasOnlyRecordedVolumes } from './recorded-volumes.js';
import type { Remarks } from './remarks.js';

/**
 * Applies the record of a takeover to the project. The services then get the volumes, files, images and aliases that
 * Compose's containers had, although the Compose files may name others.
 */
export function withAdopted(given: Project, adopted: AdoptedProject, paths: CheckoutPaths, remarks: Remarks): Project {
  const volumes: Record<string, Declared> = mapValues(given.volumes, (volume) => ({
    ...volume,
    name: adopted.volumes.find(({ written }) => written === volume.name)?.name ?? volume.name,
  }));
  const project = { ...given, volumes };
  const kept: KeptMount[] = [];
  const steps: readonly ((namedService: NamedService) => ProjectService)[] = [
    (namedService) => withAnonymousVolumes(namedService, adopted, volumes),
    (namedService) => withNodeFiles(namedService, adopted, paths, kept),
    (namedService) => withAliases(namedService, adopted),
    (namedService) => withRunningImage(namedService, adopted, paths.deployTarget, remarks),
    (namedService) => onProjectNode(namedService, adopted, paths.deployTarget),
  ];
  const services = mapValues(given.services, (written, name) =>
    steps.reduce((service, step) => step({ name, service, project }), written),
  );
  noteNodeFiles(kept, paths.deployTarget.hostnames.get(adopted.nodeId), paths, remarks);
  const changed = { ...project, services };
  return { ...changed, secrets: mountedPayloads(changed, 'secrets'), configs: mountedPayloads(changed, 'configs') };
}

/**
 * Turns the absolute source of a bind mount back into its written form, such as `./data` or `~/app`. That form is the
 * same on every machine that has the project, so the record of a takeover uses it.
 */
export function writtenSource(source: string, { deployTarget, relativePaths }: ProjectPaths): string {
  return isWithin(source, deployTarget.directory)
    ? projectPath(source, deployTarget)
    : (relativePaths.get(source) ?? source);
}

/** The bind mounts with which Compose provides the files of a service's secrets and configs. */
export function payloadMounts({ service, project }: NamedService): readonly Mount[] {
  return (['secrets', 'configs'] as const).flatMap((kind) =>
    (service[kind] ?? []).map((use) => mountOfPayload(project, kind, use)),
  );
}

function mountOfPayload(project: Project, kind: 'secrets' | 'configs', use: PayloadUse): Mount {
  const { source, target = source } = use;
  const defaultFolder = kind === 'secrets' ? '/run/secrets/' : '/';
  const folder = target.startsWith('/') ? '' : defaultFolder;
  return { type: 'bind', source: project[kind]?.[source]?.file ?? '', target: folder + target, read_only: true };
}

/**
 * Mounts the anonymous volumes that the service has taken over from its container, and adds them to `volumes`. Such a
 * volume is skipped if the Compose files now mount a named volume, a folder or a tmpfs at the same path.
 */
function withAnonymousVolumes(
  { name, service }: NamedService,
  { anonymousVolumes }: AdoptedProject,
  volumes: Record<string, Declared>,
): ProjectService {
  const mounts = [...(service.volumes ?? [])];
  for (const { target, source } of anonymousVolumes.filter((one) => one.service === name)) {
    const at = mounts.findIndex((mount) => cleanPath(mount.target) === target);
    const written = mounts[at] ?? { type: 'volume', target };
    const isTmpfs = service.tmpfs?.some((text) => text.split(':')[0] === target) === true;
    if (written.type !== 'volume' || written.source !== undefined || isTmpfs) continue;
    const key = volumeKeyFor(name, target, volumes);
    volumes[key] = { name: source };
    mounts[at < 0 ? mounts.length : at] = { ...written, source: key };
  }
  return { ...service, volumes: mounts };
}

/**
 * Points bind mounts, secrets and configs at the node's own files, if the takeover's record lists them in `binds`, or if
 * they are only read and `from` names their path there. The files of this checkout are then not sent.
 * @param kept takes the mounts for which the user has not chosen with `from`.
 */
function withNodeFiles(
  { service, project }: NamedService,
  { binds, directory }: AdoptedProject,
  paths: ProjectPaths,
  kept: KeptMount[],
): ProjectService {
  const isWritten = (source: string): boolean =>
    bindsOf(project, paths).some((bind) => bind.mount.read_only !== true && isWithin(source, bind.source));
  const onNode = (mount: Mount): Mount | undefined => {
    const { type, source = '', read_only } = mount;
    const { from } = paths.settings.get(source) ?? {};
    if (type !== 'bind' || from === HERE) return undefined;
    const bind = binds.find(({ written }) => written === writtenSource(source, paths));
    if (bind !== undefined && from !== bind.source) {
      const isOtherPath = !leadsTo(bind.written, bind.source, directory);
      kept.push({ bind, source, isReadOnly: read_only === true, isOtherPath });
    }
    const isChosen = from !== undefined && read_only === true && !isWritten(source);
    const path = bind?.source ?? (isChosen ? from : undefined);
    return path === undefined ? undefined : { ...mount, source: path, 'x-on-node': true };
  };
  const volumes = (service.volumes ?? []).map((mount) => onNode(mount) ?? mount);
  const stillSent = (kind: 'secrets' | 'configs'): readonly PayloadUse[] =>
    (service[kind] ?? []).filter((use) => {
      const mount = onNode(mountOfPayload(project, kind, use));
      if (mount !== undefined) volumes.push(mount);
      return mount === undefined;
    });
  return { ...service, secrets: stillSent('secrets'), configs: stillSent('configs'), volumes };
}

function withAliases({ name, service }: NamedService, { aliases }: AdoptedProject): ProjectService {
  const names = aliases.flatMap((alias) => (alias.service === name ? alias.name : [])).sort();
  if (names.length === 0 || service.network_mode !== undefined) return service;
  const networks = mapValues(service.networks ?? { default: null }, (attachment) => ({
    ...attachment,
    aliases: [...(attachment?.aliases ?? []), ...names],
  }));
  return { ...service, networks };
}

/**
 * Keeps the image that the service ran under Compose. Once the service has run another image, it never returns to the
 * recorded image, because a database may have upgraded its files in the meantime.
 */
function withRunningImage(
  namedService: NamedService,
  { images }: AdoptedProject,
  deployTarget: DeployTarget,
  remarks: Remarks,
): ProjectService {
  const { build, pull_policy = '', ...rest } = namedService.service;
  const kept = images.find(({ service, written }) => service === namedService.name && written === (rest.image ?? ''));
  const policy = build === undefined ? 'always' : 'build';
  const isReleased = pull_policy === policy && deployTarget.takeoverContainers === undefined;
  if (kept === undefined || isReleased || ![kept.image, ''].includes(deployedImage(namedService, deployTarget)))
    return namedService.service;
  remarks.note('running-image', `services.${namedService.name}`, 'keeps the image that it ran under Compose,', {
    about: kept.image,
    remedy: `to run the file's, change its tag, or deploy once with pull_policy: ${policy} after the adoption`,
  });
  return { ...rest, image: kept.image };
}

/**
 * Pins a service that was taken over to the project's node, if the service has files there and its `deploy.placement`
 * allows other nodes. Compose ignored that placement, but in a swarm it could move the tasks away from their files.
 */
function onProjectNode(
  namedService: NamedService,
  adopted: AdoptedProject,
  deployTarget: DeployTarget,
): ProjectService {
  const { name, service } = namedService;
  const { deploy } = service;
  const movesWithTask = ({ source = '', read_only, 'x-on-node': isOnNode }: Mount): boolean =>
    isOnNode !== true && isWithin(source, deployTarget.directory) && (read_only === true || !isSpread(namedService));
  const fixed = {
    ...namedService,
    service: { volumes: (service.volumes ?? []).filter((mount) => !movesWithTask(mount)) },
  };
  const hasPath = nodePathOf(fixed) !== undefined;
  const mayLeaveFiles = isSpread(namedService)
    ? hasPath || needsPinForVolumes(namedService, deployTarget)
    : hasPath && isConstrained(namedService);
  if (!mayLeaveFiles || !adopted.services.includes(name) || isGlobal(service) || namesItsNode(namedService))
    return service;
  // Once the project's node has left the swarm, the volumes may be anywhere, and a new pin could exclude their node.
  const hasVolumesElsewhere = !hasPath && !deployTarget.hostnames.has(adopted.nodeId);
  const nodeId = hasVolumesElsewhere ? deployedPinOf(namedService, deployTarget) : projectNodeIdOf(deployTarget);
  if (nodeId === undefined) return service;
  const constraints = [...(deploy?.placement?.constraints ?? []), `node.id==${nodeId}`];
  return { ...service, deploy: { ...deploy, placement: { ...deploy?.placement, constraints } } };
}

/**
 * Whether only a pin keeps a spread service with its volumes. Their records do that for a single replica. Several have
 * shared each volume under Compose, and go on doing so until the file asks for more than fit on one node.
 */
function needsPinForVolumes(namedService: NamedService, deployTarget: DeployTarget): boolean {
  const volumes = localVolumesOf(namedService);
  if (volumes.length === 0) return false;
  if (!managersRunSwarmd(deployTarget) || !hasOnlyRecordedVolumes(namedService, deployTarget)) return true;
  const replicas = replicasOf(namedService.service);
  if (deployTarget.takeoverContainers !== undefined) return replicas > 1;
  const limit = namedService.service.deploy?.placement?.max_replicas_per_node || Infinity;
  return deployedPinOf(namedService, deployTarget) !== undefined && replicas <= limit;
}
