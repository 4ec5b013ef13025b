import {
  containerOfSpec,
  engineArchitecture,
  IMAGE_LABEL,
  isSwarmImage,
  nameOf,
  runsArchitecture,
  type AdoptedProject,
  type ComposeContainer,
  type ContainerSpec,
  type DataRecord,
  type Node,
  type NodeInventory,
  type Service,
  type Task,
} from '../../../api/index.js';
import { cached, isWithin } from '../../../base/index.js';
import { abilityConstraint, CONTAINERS_ABILITY } from '../../../specs/abilities.js';
import { slotOfVolume, volumePattern } from '../../data/model/index.js';
import { copiedArchitecturesOf, isBuiltForThisMachine, repositoryFor } from './builds.js';
import { hostPathsOf, localVolumesOf } from './mounts.js';
import { hasAddress } from './ports.js';
import { isGlobal, type NamedService } from './project.js';
import type { Remarks } from './remarks.js';

/**
 * The current state of the swarm, and the manager and folder from which the project is deployed. The translation reads
 * all its facts about the swarm from here.
 */
export interface DeployTarget {
  /** The folder of the project. */
  readonly directory: string;
  /** The node of the manager that the command uses. */
  readonly nodeId: string;
  /** The node on which Compose has run the project. Services that need a node's paths or addresses run there. */
  readonly projectNodeId?: string;
  /**
   * Whether the services cannot mount the project's folder, so that its files must be sent. That is so if the manager
   * is reached through a docker context, if Compose ran the project on another node or from another folder, and for a
   * preview.
   */
  readonly isRemote?: boolean;
  /** Whether the stack is a preview, or becomes one. */
  readonly isPreview?: boolean;
  /** The record of the stack's takeover of a Compose project, whether this deployment or an earlier one makes it. */
  readonly adopted?: AdoptedProject | undefined;
  /** Compose's containers that this deployment replaces. Undefined unless this deployment is a takeover. */
  readonly takeoverContainers?: readonly ComposeContainer[];
  /** The containers, volumes and networks that Compose has on each node. Only an admin's first deployment has this. */
  readonly inventory?: readonly NodeInventory[] | undefined;
  /** The names of all networks of the swarm. */
  readonly networkNames?: ReadonlySet<string>;
  /**
   * Whether `--new-defaults` was given, so that deployed services get the current Compose
   * defaults. Without the flag, they keep their form, so that their tasks are not replaced.
   */
  readonly wantsNewDefaults?: boolean;
  /** The manager's architecture, as engines name it, such as x86_64. */
  readonly architecture: string;
  /** The hostnames of all nodes, by id. */
  readonly hostnames: ReadonlyMap<string, string>;
  /** All services of the swarm. */
  readonly services: readonly Service[];
  readonly nodes: readonly Node[];
  /** Knows the tasks only of services that have a volume for each slot. */
  readonly slotTasksOf?: TasksOf;
  /** The swarm's records of local volumes. Each names the node that has the volume. */
  readonly records: readonly DataRecord[];
  /** The names of the swarm's networks that are not attachable, so that plain containers cannot join them. */
  readonly closedNetworks?: ReadonlySet<string>;
  /**
   * The names of the local volumes that do not keep their services on one node. These have `driver_opts`, and are meant
   * as one volume for each node, like a tmpfs, or are already in use on several nodes. See
   * `client/unpinned-volumes.ts`.
   */
  readonly unpinnedVolumes?: ReadonlySet<string>;
  /**
   * The architectures of the images that this machine supplies without building them, by their names on this machine.
   */
  readonly imageArchitectures?: ReadonlyMap<string, string>;
  /** By service, the architecture that a node needs to run the service's built image. It is known after the build. */
  readonly builtArchitectures?: ReadonlyMap<string, string>;
}

/** Gives the tasks of a deployed service of the project. */
export type TasksOf = (namedService: NamedService) => readonly Task[];

/** Paths that every node has, and that therefore pin no service. */
const COMMON_PATHS = ['/etc/localtime', '/etc/timezone', '/etc/ssl/certs', '/usr/share/zoneinfo', '/lib/modules'];

/**
 * A constraint that keeps tasks on nodes which can receive an image without a registry. Stock Docker cannot.
 */
const TAKES_IMAGES = abilityConstraint(CONTAINERS_ABILITY);

/** Matches a volume name whose template gives each node or task its own volume. */
export const PER_NODE_OR_TASK = /\{\{[^}]*\.(Node\.|Task\.(ID|Name))/;

const LOOPBACK = /^(127\.|::1$)/;

/**
 * Returns the node to which a service is pinned by a mounted host path or by a port's host address, with that path or
 * address as `cause`. A path in the project's folder pins the service to the manager in use. Other paths and addresses
 * pin it only if the Compose file has no placement for it, and then to the node of its deployed pin, or else to the
 * project's node. If the addresses are loopback or belong to the node that has the service's volumes, that node is
 * chosen.
 */
export function pinnedNodeOf(
  namedService: NamedService,
  deployTarget: DeployTarget,
): { readonly nodeId: string; readonly cause: string } | undefined {
  const { service } = namedService;
  const own = projectPathOf(namedService, deployTarget);
  if (own !== undefined) return { nodeId: deployTarget.nodeId, cause: own };
  if (isSpread(namedService) || isConstrained(namedService)) return undefined;
  const usual = deployedPinOf(namedService, deployTarget) ?? projectNodeIdOf(deployTarget);
  const path = nodePathOf(namedService);
  if (path !== undefined) return { nodeId: usual, cause: path };
  const addresses = (service.ports ?? []).filter(hasAddress).map(({ host_ip = '' }) => host_ip);
  if (addresses[0] === undefined) return undefined;
  const holder = dataNodeOf(namedService, deployTarget);
  const isThere = addresses.every((address) => LOOPBACK.test(address) || address === holder?.status?.addr);
  return { nodeId: holder !== undefined && isThere ? holder.id : usual, cause: addresses[0] };
}

/** The id of the project's node: the one on which Compose ran the project, or else the manager in use. */
export function projectNodeIdOf({ projectNodeId, nodeId }: DeployTarget): string {
  return projectNodeId ?? nodeId;
}

/**
 * The first host path that the service mounts, apart from those that every node has, such as /etc/localtime. Undefined
 * if there is none.
 */
export function nodePathOf(namedService: NamedService): string | undefined {
  return hostPathsOf(namedService).find((one) => !COMMON_PATHS.includes(one));
}

/** Whether a constraint in the Compose file selects one node, by its id or hostname. */
export function namesItsNode({ service }: NamedService): boolean {
  return service.deploy?.placement?.constraints?.some((one) => /^\s*node\.(id|hostname)\s*==/i.test(one)) === true;
}

/**
 * Whether the service must run on the node that has its local volumes. All replicas then share each volume, as under
 * Compose. That is not so if the Compose file spreads the replicas, or gives each node or task its own volume.
 */
export function staysWithData(namedService: NamedService, deployTarget: DeployTarget): boolean {
  const names = pinningVolumesOf(namedService, deployTarget).map(({ name }) => name);
  return names.length > 0 && !names.some((name) => PER_NODE_OR_TASK.test(name)) && !isSpread(namedService);
}

/** The local volumes that keep a service on their node. */
export function pinningVolumesOf(
  namedService: NamedService,
  { unpinnedVolumes }: DeployTarget,
): ReturnType<typeof localVolumesOf> {
  return localVolumesOf(namedService).filter(({ name }) => unpinnedVolumes?.has(name) !== true);
}

/** Whether the Compose file has any placement constraint for the service. */
export function isConstrained({ service }: NamedService): boolean {
  return (service.deploy?.placement?.constraints ?? []).length > 0;
}

/** Finds the swarm's existing service for this service of the project. Undefined if the service is new. */
export function deployedAs(
  { name, project }: NamedService,
  { services }: Pick<DeployTarget, 'services'>,
): Service | undefined {
  return byName(services).get(`${project.name}_${name}`);
}

const byName = cached((services: readonly Service[]) => new Map(services.map((one) => [nameOf(one), one])));

/** The container spec with which the service is deployed now. Undefined if the service is new. */
export function deployedContainer(
  namedService: NamedService,
  deployTarget: Pick<DeployTarget, 'services'>,
): ContainerSpec | undefined {
  return containerOfSpec(deployedAs(namedService, deployTarget)?.spec?.task);
}

/** The name of the service's deployed image, without a resolved digest. Empty if the service is new. */
export function deployedImage(namedService: NamedService, deployTarget: Pick<DeployTarget, 'services'>): string {
  return deployedAs(namedService, deployTarget)?.spec?.annotations?.labels[IMAGE_LABEL] ?? '';
}

/**
 * The service's placement constraints: those of the Compose file, followed by generated constraints for its pinned
 * node, its platform and its image.
 */
export function constraintsOf(
  namedService: NamedService,
  deployTarget: DeployTarget,
  remarks: Remarks,
): readonly string[] {
  const { name, service } = namedService;
  const constraints = [...(service.deploy?.placement?.constraints ?? [])];
  const pinned = pinnedNodeOf(namedService, deployTarget);
  if (pinned !== undefined) {
    constraints.push(`node.id==${pinned.nodeId}`);
    const text = `runs only on ${deployTarget.hostnames.get(pinned.nodeId)}, because it uses`;
    if (deployTarget.nodes.length > 1) remarks.note('home', `services.${name}`, text, { about: pinned.cause });
    const earlier = deployedPinOf(namedService, deployTarget) ?? pinned.nodeId;
    if (earlier !== pinned.nodeId && projectPathOf(namedService, deployTarget) !== undefined) {
      const remedy = `deploy there, or move its files and run docker service rm ${namedService.project.name}_${name}`;
      remarks.refuse(
        `services.${name}.volumes`,
        `it uses files on ${deployTarget.hostnames.get(earlier)} now: ${remedy}`,
      );
    }
  }
  const [os = 'linux', architecture] = service.platform?.split('/') ?? [];
  if (os === 'windows') constraints.push('node.platform.os==windows');
  else if (os !== 'linux') remarks.refuse(`services.${name}.platform`, `no node runs ${os}: use an image for linux`);
  const needed =
    architecture ?? (isBuiltForThisMachine(namedService) ? builtArchitecture(namedService, deployTarget) : undefined);
  if (architecture === undefined && needed !== undefined && hasOtherArchitecture(deployTarget, needed)) {
    const remedy =
      'for other nodes, list their platforms under build.platforms, name a registry in image, and add --push';
    remarks.note('architecture', `services.${name}`, `runs only on ${engineArchitecture(needed)}`, { remedy });
  }
  constraints.push(
    ...(needed === undefined ? copiedArchitecture(namedService, deployTarget, remarks) : [onArchitecture(needed)]),
  );
  if (isSwarmImage(repositoryFor(namedService) ?? '')) constraints.push(TAKES_IMAGES);
  return constraints;
}

function builtArchitecture(namedService: NamedService, deployTarget: DeployTarget): string {
  return (
    deployTarget.builtArchitectures?.get(namedService.name) ??
    earlierArchitecture(namedService, deployTarget) ??
    deployTarget.architecture
  );
}

/**
 * The architecture to which the deployed service is constrained. The last such constraint counts, because generated
 * constraints follow those of the Compose file.
 */
function earlierArchitecture(namedService: NamedService, deployTarget: DeployTarget): string | undefined {
  const constraints = deployedAs(namedService, deployTarget)?.spec?.task?.placement?.constraints ?? [];
  return constraints.flatMap((one) => /^node\.platform\.arch==(\w+)/.exec(one)?.[1] ?? []).at(-1);
}

/**
 * Returns the constraint that keeps a copied image on nodes of one architecture. Even an image for several platforms
 * needs it, because only engines that can store all platforms of an image receive more than one. A service that was
 * deployed without the constraint does not get it now: its tasks may be running well on such engines, or under
 * emulation.
 */
function copiedArchitecture(
  namedService: NamedService,
  deployTarget: DeployTarget,
  remarks: Remarks,
): readonly string[] {
  const all = copiedArchitecturesOf(namedService, deployTarget.imageArchitectures)?.map(engineArchitecture);
  const written = namedService.service.deploy?.placement?.constraints ?? [];
  if (all === undefined || written.some((one) => one.includes('node.platform.arch'))) return [];
  const deployed = deployedAs(namedService, deployTarget);
  const earlier = earlierArchitecture(namedService, deployTarget);
  // The image's architectures are unknown if this machine lacks the image, as in a plan without a build. The
  // architecture of the deployed constraint is used then, or else that of the manager.
  const [first = earlier ?? deployTarget.architecture] = all;
  const architecture = all.some((one) => runsArchitecture(deployTarget.architecture, one))
    ? deployTarget.architecture
    : first;
  const getsConstraint = deployed === undefined || earlier !== undefined;
  if (hasOtherArchitecture(deployTarget, architecture)) {
    const [text, remedy] = getsConstraint
      ? [`runs only on ${architecture}`, 'for other nodes, name a registry in image, and push it there']
      : ['other nodes may be unable to run its image', `add the constraint ${onArchitecture(architecture)}`];
    remarks.note('architecture', `services.${namedService.name}`, text, { remedy });
  }
  return getsConstraint ? [onArchitecture(architecture)] : [];
}

function hasOtherArchitecture({ nodes }: DeployTarget, architecture: string): boolean {
  const architectures = nodes.flatMap(({ description }) => description?.platform?.architecture ?? []);
  return architectures.some((one) => engineArchitecture(one) !== engineArchitecture(architecture));
}

function onArchitecture(architecture: string): string {
  return `node.platform.arch==${engineArchitecture(architecture)}`;
}

function projectPathOf(namedService: NamedService, { directory, isRemote }: DeployTarget): string | undefined {
  return isRemote === true ? undefined : hostPathsOf(namedService).find((path) => isWithin(path, directory));
}

/** The node that has all recorded volumes of a service. Undefined if it has none, or if they are on several nodes. */
function dataNodeOf(namedService: NamedService, { records, nodes }: DeployTarget): Node | undefined {
  const service = {
    name: `${namedService.project.name}_${namedService.name}`,
    labels: namedService.service.deploy?.labels ?? {},
  };
  const patterns = localVolumesOf(namedService).flatMap(({ name }) => volumePattern(name, '', service) ?? []);
  const own = records.filter(({ volume }) => patterns.some((pattern) => slotOfVolume(pattern, volume) !== undefined));
  return nodes.find(({ id }) => own.length > 0 && own.every(({ nodeId }) => nodeId === id));
}

/** The id of the node to which the deployed service is pinned by a `node.id` constraint. */
export function deployedPinOf(namedService: NamedService, deployTarget: DeployTarget): string | undefined {
  const constraints = deployedAs(namedService, deployTarget)?.spec?.task?.placement?.constraints ?? [];
  return [...deployTarget.hostnames.keys()].find((id) => constraints.includes(`node.id==${id}`));
}

/**
 * Whether the Compose file asks for tasks on several nodes: by global mode, a preference or `max_replicas_per_node`.
 */
export function isSpread({ service }: NamedService): boolean {
  const { preferences = [], max_replicas_per_node = 0 } = service.deploy?.placement ?? {};
  return isGlobal(service) || preferences.length > 0 || max_replicas_per_node > 0;
}
