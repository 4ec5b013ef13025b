import { ABILITY_LABEL_PREFIX, CONTAINERS_ABILITY, isSwarmImage, type Service } from '../../../api/index.js';
import { isBuiltForThisMachine, repositoryFor } from './builds.js';
import { hostPathsOf, isWithin, localVolumesOf } from './mounts.js';
import { hasAddress } from './ports.js';
import { isGlobal, type Member, type Named } from './project.js';
import type { Remarks } from './remarks.js';

/** Where a project is deployed. */
export interface Site {
  /** The folder of the project. */
  readonly directory: string;
  /** The node of this machine. */
  readonly nodeId: string;
  /** As engines name it: x86_64. */
  readonly architecture: string;
  /** Of all nodes, by id. */
  readonly hostnames: ReadonlyMap<string, string>;
  /** All services of the swarm. */
  readonly services: readonly Service[];
}

/** Every node has its own, and any will do. */
const COMMON_PATHS = ['/etc/localtime', '/etc/timezone', '/etc/ssl/certs', '/usr/share/zoneinfo', '/lib/modules'];

/** Stock and older nodes cannot get an image without a registry. */
const TAKES_IMAGES = `engine.labels.${ABILITY_LABEL_PREFIX}${CONTAINERS_ABILITY}==true`;

const PER_NODE_OR_TASK = /\{\{[^}]*\.(Node\.|Task\.(ID|Name))/;

const ENGINE_ARCHITECTURES: Named<string> = { amd64: 'x86_64', arm64: 'aarch64', arm: 'armv7l', 386: 'i686' };

/**
 * The node to which files or an address tie a service: this one, or the one of an earlier deployment. For what is
 * outside the project, the file's own placement comes first.
 */
export function homeOf(member: Member, site: Site): { readonly nodeId: string; readonly cause: string } | undefined {
  const { service } = member;
  const own = projectPathOf(member, site);
  if (own !== undefined) return { nodeId: site.nodeId, cause: own };
  if (isSpread(member) || isConstrained(member)) return undefined;
  const cause =
    hostPathsOf(member).find((path) => !COMMON_PATHS.includes(path)) ?? service.ports?.find(hasAddress)?.host_ip;
  return cause === undefined ? undefined : { nodeId: earlierHomeOf(member, site) ?? site.nodeId, cause };
}

/** Under Compose all replicas share a volume. They still do, unless the file asks for several nodes. */
export function staysWithData(member: Member): boolean {
  const names = localVolumesOf(member).map(({ name }) => name);
  return names.length > 0 && !names.some((name) => PER_NODE_OR_TASK.test(name)) && !isSpread(member);
}

export function isConstrained({ service }: Member): boolean {
  return (service.deploy?.placement?.constraints ?? []).length > 0;
}

export function deployedAs({ name, project }: Member, { services }: Site): Service | undefined {
  return services.find(({ spec }) => spec?.annotations?.name === `${project.name}_${name}`);
}

export function constraintsOf(member: Member, site: Site, remarks: Remarks): readonly string[] {
  const { name, service } = member;
  const constraints = [...(service.deploy?.placement?.constraints ?? [])];
  const home = homeOf(member, site);
  if (home !== undefined) {
    constraints.push(`node.id==${home.nodeId}`);
    remarks.note(`services.${name}`, `runs only on ${site.hostnames.get(home.nodeId)}, because it uses ${home.cause}`);
    const earlier = earlierHomeOf(member, site) ?? home.nodeId;
    if (earlier !== home.nodeId) {
      const remedy = `deploy there, or move its files and run docker service rm ${member.project.name}_${name}`;
      remarks.refuse(`services.${name}.volumes`, `it uses files on ${site.hostnames.get(earlier)} now: ${remedy}`);
    }
  }
  const [os = 'linux', architecture] = service.platform?.split('/') ?? [];
  if (os === 'windows') constraints.push('node.platform.os==windows');
  else if (os !== 'linux') remarks.refuse(`services.${name}.platform`, `no node runs ${os}: use an image for linux`);
  const needed = architecture ?? (isBuiltForThisMachine(member) ? site.architecture : undefined);
  if (needed !== undefined) constraints.push(`node.platform.arch==${ENGINE_ARCHITECTURES[needed] ?? needed}`);
  if (isSwarmImage(repositoryFor(member) ?? '')) constraints.push(TAKES_IMAGES);
  return constraints;
}

function projectPathOf(member: Member, { directory }: Site): string | undefined {
  return hostPathsOf(member).find((path) => isWithin(path, directory));
}

function earlierHomeOf(member: Member, site: Site): string | undefined {
  const constraints = deployedAs(member, site)?.spec?.task?.placement?.constraints ?? [];
  return [...site.hostnames.keys()].find((id) => constraints.includes(`node.id==${id}`));
}

function isSpread({ service }: Member): boolean {
  const { preferences = [], max_replicas_per_node = 0 } = service.deploy?.placement ?? {};
  return isGlobal(service) || preferences.length > 0 || max_replicas_per_node > 0;
}
