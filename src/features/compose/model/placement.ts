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
} from '../../../api/index.js';
import { cached } from '../../../base/index.js';
import { slotOfVolume, volumePattern } from '../../data/model/index.js';
import { abilityConstraint, CONTAINERS_ABILITY } from '../../../specs/abilities.js';
import { copiedArchitecturesOf, isBuiltForThisMachine, repositoryFor } from './builds.js';
import { hostPathsOf, isWithin, localVolumesOf } from './mounts.js';
import { hasAddress } from './ports.js';
import { isGlobal, type NamedService } from './project.js';
import type { Remarks } from './remarks.js';

/** Where a project is deployed. */
export interface DeployTarget {
  /** The folder of the project. */
  readonly directory: string;
  /** The node of the manager that the command uses. */
  readonly nodeId: string;
  /** The node on which Compose has run the project. Services that need a node's paths or addresses run there. */
  readonly homeId?: string;
  /** Whether the services cannot mount this folder: the manager is reached through a context, or Compose used another. */
  readonly isRemote?: boolean;
  /** Whether the stack is a preview, or becomes one. */
  readonly isPreview?: boolean;
  /** What the stack takes over from a Compose project, or has taken over. */
  readonly adopted?: AdoptedProject | undefined;
  /** The containers that this deployment takes over. */
  readonly leaving?: readonly ComposeContainer[];
  /** What Compose has on the nodes. Only an admin's first deployment asks for it. */
  readonly inventory?: readonly NodeInventory[] | undefined;
  readonly networkNames?: ReadonlySet<string>;
  /** The user asks that services of earlier releases get today's defaults. */
  readonly wantsNewDefaults?: boolean;
  /** As engines name it: x86_64. */
  readonly architecture: string;
  /** Whether the engine of that node labels its containers. Other nodes do not tell. */
  readonly hasSelinux?: boolean;
  /** Of all nodes, by id. */
  readonly hostnames: ReadonlyMap<string, string>;
  /** All services of the swarm. */
  readonly services: readonly Service[];
  readonly nodes: readonly Node[];
  /** The volumes whose node the swarm knows. */
  readonly records: readonly DataRecord[];
  /** Names of the swarm's networks that plain containers cannot join. */
  readonly closedNetworks?: ReadonlySet<string>;
  /** Names of the project's local volumes that tie no service to a node. */
  readonly looseVolumes?: ReadonlySet<string>;
  /** The architectures of images that are on this machine and are not built, by their names there. */
  readonly imageArchitectures?: ReadonlyMap<string, string>;
  /** After the build, by service: the architecture of the nodes for its image. */
  readonly builtArchitectures?: ReadonlyMap<string, string>;
}

/** Every node has its own, and any will do. */
const COMMON_PATHS = ['/etc/localtime', '/etc/timezone', '/etc/ssl/certs', '/usr/share/zoneinfo', '/lib/modules'];

/** Stock and older nodes cannot get an image without a registry. */
const TAKES_IMAGES = abilityConstraint(CONTAINERS_ABILITY);

export const PER_NODE_OR_TASK = /\{\{[^}]*\.(Node\.|Task\.(ID|Name))/;

const LOOPBACK = /^(127\.|::1$)/;

/**
 * The node to which files or an address tie a service: this one, or the one of an earlier deployment. For what is
 * outside the project, the file's own placement comes first. An address goes with the service's volumes if it can.
 */
export function homeOf(
  member: NamedService,
  site: DeployTarget,
): { readonly nodeId: string; readonly cause: string } | undefined {
  const { service } = member;
  const own = projectPathOf(member, site);
  if (own !== undefined) return { nodeId: site.nodeId, cause: own };
  if (isSpread(member) || isConstrained(member)) return undefined;
  const usual = earlierHomeOf(member, site) ?? homeIdOf(site);
  const path = nodePathOf(member);
  if (path !== undefined) return { nodeId: usual, cause: path };
  const addresses = (service.ports ?? []).filter(hasAddress).map(({ host_ip = '' }) => host_ip);
  if (addresses[0] === undefined) return undefined;
  const holder = dataNodeOf(member, site);
  const isThere = addresses.every((address) => LOOPBACK.test(address) || address === holder?.status?.addr);
  return { nodeId: holder !== undefined && isThere ? holder.id : usual, cause: addresses[0] };
}

export function homeIdOf({ homeId, nodeId }: DeployTarget): string {
  return homeId ?? nodeId;
}

/** A mounted path that only one node has. */
export function nodePathOf(member: NamedService): string | undefined {
  return hostPathsOf(member).find((one) => !COMMON_PATHS.includes(one));
}

export function namesItsNode({ service }: NamedService): boolean {
  return service.deploy?.placement?.constraints?.some((one) => /^\s*node\.(id|hostname)\s*==/i.test(one)) === true;
}

/** Under Compose all replicas share a volume. They still do, unless the file asks for several nodes. */
export function staysWithData(member: NamedService, site: DeployTarget): boolean {
  const names = tyingVolumesOf(member, site).map(({ name }) => name);
  return names.length > 0 && !names.some((name) => PER_NODE_OR_TASK.test(name)) && !isSpread(member);
}

export function tyingVolumesOf(
  member: NamedService,
  { looseVolumes }: DeployTarget,
): ReturnType<typeof localVolumesOf> {
  return localVolumesOf(member).filter(({ name }) => looseVolumes?.has(name) !== true);
}

export function isConstrained({ service }: NamedService): boolean {
  return (service.deploy?.placement?.constraints ?? []).length > 0;
}

export function deployedAs(
  { name, project }: NamedService,
  { services }: Pick<DeployTarget, 'services'>,
): Service | undefined {
  return byName(services).get(`${project.name}_${name}`);
}

const byName = cached((services: readonly Service[]) => new Map(services.map((one) => [nameOf(one), one])));

export function deployedContainer(
  member: NamedService,
  site: Pick<DeployTarget, 'services'>,
): ContainerSpec | undefined {
  return containerOfSpec(deployedAs(member, site)?.spec?.task);
}

export function deployedImage(member: NamedService, site: Pick<DeployTarget, 'services'>): string {
  return deployedAs(member, site)?.spec?.annotations?.labels[IMAGE_LABEL] ?? '';
}

export function constraintsOf(member: NamedService, site: DeployTarget, remarks: Remarks): readonly string[] {
  const { name, service } = member;
  const constraints = [...(service.deploy?.placement?.constraints ?? [])];
  const home = homeOf(member, site);
  if (home !== undefined) {
    constraints.push(`node.id==${home.nodeId}`);
    const text = `runs only on ${site.hostnames.get(home.nodeId)}, because it uses`;
    remarks.note('home', `services.${name}`, text, { about: home.cause });
    const earlier = earlierHomeOf(member, site) ?? home.nodeId;
    if (earlier !== home.nodeId && projectPathOf(member, site) !== undefined) {
      const remedy = `deploy there, or move its files and run docker service rm ${member.project.name}_${name}`;
      remarks.refuse(`services.${name}.volumes`, `it uses files on ${site.hostnames.get(earlier)} now: ${remedy}`);
    }
  }
  const [os = 'linux', architecture] = service.platform?.split('/') ?? [];
  if (os === 'windows') constraints.push('node.platform.os==windows');
  else if (os !== 'linux') remarks.refuse(`services.${name}.platform`, `no node runs ${os}: use an image for linux`);
  const needed = architecture ?? (isBuiltForThisMachine(member) ? builtArchitecture(member, site) : undefined);
  if (architecture === undefined && needed !== undefined && hasOtherArchitecture(site, needed)) {
    const remedy = 'for other nodes, list their platforms under build.platforms, and name a registry in image';
    remarks.note('architecture', `services.${name}`, `runs only on ${engineArchitecture(needed)}`, { remedy });
  }
  constraints.push(...(needed === undefined ? copiedArchitecture(member, site, remarks) : [onArchitecture(needed)]));
  if (isSwarmImage(repositoryFor(member) ?? '')) constraints.push(TAKES_IMAGES);
  return constraints;
}

function builtArchitecture(member: NamedService, site: DeployTarget): string {
  return site.builtArchitectures?.get(member.name) ?? earlierArchitecture(member, site) ?? site.architecture;
}

/** Ours follows the constraints of the file. */
function earlierArchitecture(member: NamedService, site: DeployTarget): string | undefined {
  const constraints = deployedAs(member, site)?.spec?.task?.placement?.constraints ?? [];
  return constraints.flatMap((one) => /^node\.platform\.arch==(\w+)/.exec(one)?.[1] ?? []).at(-1);
}

/**
 * An image that comes without a registry reaches most nodes with one architecture only. A service that was deployed
 * without the constraint stays so: its tasks may run elsewhere, where the engine emulates or keeps all platforms.
 */
function copiedArchitecture(member: NamedService, site: DeployTarget, remarks: Remarks): readonly string[] {
  const all = copiedArchitecturesOf(member, site.imageArchitectures)?.map(engineArchitecture);
  const written = member.service.deploy?.placement?.constraints ?? [];
  if (all === undefined || written.some((one) => one.includes('node.platform.arch'))) return [];
  const deployed = deployedAs(member, site);
  const earlier = earlierArchitecture(member, site);
  // Without the image, as in a plan on a machine that lacks it, the earlier deployment knows best.
  const [first = earlier ?? site.architecture] = all;
  const architecture = all.some((one) => runsArchitecture(site.architecture, one)) ? site.architecture : first;
  const isTied = deployed === undefined || earlier !== undefined;
  if (hasOtherArchitecture(site, architecture)) {
    const [text, remedy] = isTied
      ? [`runs only on ${architecture}`, 'for other nodes, push the image to a registry and name it there']
      : ['other nodes may be unable to run its image', `add the constraint ${onArchitecture(architecture)}`];
    remarks.note('architecture', `services.${member.name}`, text, { remedy });
  }
  return isTied ? [onArchitecture(architecture)] : [];
}

function hasOtherArchitecture({ nodes }: DeployTarget, architecture: string): boolean {
  const present = nodes.flatMap(({ description }) => description?.platform?.architecture ?? []);
  return present.some((one) => engineArchitecture(one) !== engineArchitecture(architecture));
}

function onArchitecture(architecture: string): string {
  return `node.platform.arch==${engineArchitecture(architecture)}`;
}

function projectPathOf(member: NamedService, { directory, isRemote }: DeployTarget): string | undefined {
  return isRemote === true ? undefined : hostPathsOf(member).find((path) => isWithin(path, directory));
}

/** The node that has the recorded volumes of a service, if that is one node. */
function dataNodeOf(member: NamedService, { records, nodes }: DeployTarget): Node | undefined {
  const service = { name: `${member.project.name}_${member.name}`, labels: member.service.deploy?.labels ?? {} };
  const patterns = localVolumesOf(member).flatMap(({ name }) => volumePattern(name, '', service) ?? []);
  const own = records.filter(({ volume }) => patterns.some((pattern) => slotOfVolume(pattern, volume) !== undefined));
  return nodes.find(({ id }) => own.length > 0 && own.every(({ nodeId }) => nodeId === id));
}

export function earlierHomeOf(member: NamedService, site: DeployTarget): string | undefined {
  const constraints = deployedAs(member, site)?.spec?.task?.placement?.constraints ?? [];
  return [...site.hostnames.keys()].find((id) => constraints.includes(`node.id==${id}`));
}

export function isSpread({ service }: NamedService): boolean {
  const { preferences = [], max_replicas_per_node = 0 } = service.deploy?.placement ?? {};
  return isGlobal(service) || preferences.length > 0 || max_replicas_per_node > 0;
}
