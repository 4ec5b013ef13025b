import { argv, commandLine } from '../../../base/index.js';
import { isVolumeName, VolumeUsers } from '../../data/model/index.js';
import { formerNamesOf } from './former-names.js';
import { hasComposeDefaults } from './defaults.js';
import { folderOfVolume } from '../../folders/model/folder-names.js';
import { homeOf, isConstrained, staysWithData, tyingVolumesOf, type DeployTarget } from './placement.js';
import { membersOf, type Declared, type NamedService, type Named, type Project } from './project.js';
import type { Remarks } from './remarks.js';
import { swarmName } from './swarm-names.js';

const PROJECT_LABEL = 'com.docker.compose.project';
export const VOLUME_LABEL = 'com.docker.compose.volume';

/** What the manager's engine holds, in the words of its API. */
export interface EngineInventory {
  readonly volumes: readonly {
    readonly Name: string;
    readonly Driver: string;
    readonly Options?: Named<string> | null;
    readonly Labels?: Named<string> | null;
  }[];
  readonly networks: readonly { readonly Name: string; readonly Labels?: Named<string> | null }[];
  /** Those that run. */
  readonly containers: readonly {
    readonly Labels?: Named<string> | null;
    readonly Mounts?: readonly Partial<Record<'Name' | 'Type' | 'Source' | 'Destination', string>>[] | null;
  }[];
}

export interface DataFacts extends Pick<EngineInventory, 'volumes'> {
  /** The volumes whose node the swarm knows. */
  readonly recorded: readonly string[];
  /** The project's name under `docker compose up`. */
  readonly usualName: string;
  /** Other users cannot look at the manager's volumes, and assign none. */
  readonly isAdmin: boolean;
}

/** A volume that ties services to a node, and that the swarm does not know yet. */
interface NewVolume extends Declared {
  readonly key: string;
  readonly users: readonly NamedService[];
}

/** The volumes to assign to this node before their first task, which could otherwise start on any node. */
export function volumesToClaim(
  project: Project,
  site: DeployTarget,
  facts: DataFacts,
  remarks: Remarks,
): readonly string[] {
  const [mounting, recorded] = [new VolumeUsers(site.services), new Set(facts.recorded)];
  const isUnused = (name: string): boolean => mounting.of(name).length === 0;
  const isNew = ({ name }: { readonly name: string }): boolean => !recorded.has(name) && isUnused(name);
  const ties = membersOf(project)
    .filter((member) => staysWithData(member, site))
    .flatMap((member) =>
      [...new Set(tyingVolumesOf(member, site).map(({ key }) => key))].map((key) => ({ key, member })),
    );
  const tiesByKey = Map.groupBy(ties, ({ key }) => key);
  const volumes = Object.entries(project.volumes ?? {})
    .map(([key, volume]) => ({ ...volume, key, users: (tiesByKey.get(key) ?? []).map(({ member }) => member) }))
    .filter((volume) => volume.users.length > 0 && isVolumeName(volume.name) && isNew(volume));
  const drivers = new Map(facts.volumes.map(({ Name, Driver }) => [Name, Driver]));
  const [place, there] = site.isRemote === true ? [site.hostnames.get(site.nodeId), 'there'] : ['this machine', 'here'];
  const formerNames = formerNamesOf(project, site, isUnused);
  for (const volume of volumes) {
    const { key, name } = volume;
    if (!drivers.has(name)) checkAbsent(volume, { ...facts, stack: project.name, place, formerNames }, remarks);
    else if (drivers.get(name) === 'local' && folderOfVolume(project.name, name) === undefined) {
      remarks.note('present-volume', `volumes.${key}`, `tasks run ${there}, because ${place} already has`, {
        about: name,
      });
    }
  }
  const isClaimed = ({ name, users }: NewVolume): boolean =>
    drivers.has(name) ? drivers.get(name) === 'local' : facts.isAdmin && needsThisNode(users, site, isNew);
  return volumes.filter(isClaimed).map(({ name }) => name);
}

/** Without groups, as under older managers: if one user chose the volume's node, another with a further tie could find none. */
function needsThisNode(
  users: readonly NamedService[],
  site: DeployTarget,
  isNew: (volume: Declared) => boolean,
): boolean {
  if (users.length === 1 || users.some((member) => hasComposeDefaults(member, site))) return false;
  if (users.some((member) => homeOf(member, site)?.nodeId === site.nodeId)) return true;
  const isFree = users.every((member) => !isConstrained(member) && tyingVolumesOf(member, site).every(isNew));
  return isFree && users.some((member) => tyingVolumesOf(member, site).length > 1);
}

/**
 * Says where the files may be that the user expects in a volume which the manager lacks.
 */
function checkAbsent(
  { key, name, external, driver_opts, users }: NewVolume,
  facts: DataFacts & {
    readonly stack: string;
    readonly place: string | undefined;
    readonly formerNames: ReadonlyMap<string, string>;
  },
  remarks: Remarks,
): void {
  // The files of a device are the same under every name.
  if (driver_opts?.['device'] === undefined && name === `${facts.stack}_${key}`) {
    const usual = `${facts.usualName}_${key}`;
    if (facts.volumes.some(({ Name }) => Name === usual)) {
      const remedy = `give it "name: ${usual}", or set COMPOSE_PROJECT_NAME=${facts.stack} to begin without them`;
      remarks.refuse(`volumes.${key}`, `docker compose keeps its data in ${usual}, and ${name} is empty: ${remedy}`);
    }
    const left = facts.formerNames.get(key);
    if (left !== undefined) {
      remarks.note(
        'renamed-stack',
        `volumes.${key}`,
        `${name} starts empty; if the stack was renamed, give it "name: ${left}"`,
      );
    }
  }
  if (external === true && !users.some(isConstrained)) {
    const assign = commandLine(argv`swarmctl data assign ${name} --node NODE`);
    const text = facts.isAdmin
      ? `${name} is not on ${facts.place}: create it, or name its node with ${assign}`
      : `the swarm does not know the node of ${name}: an admin can run ${assign}`;
    remarks.refuse(`volumes.${key}.external`, text);
  }
}

/** The Compose projects on this machine that use the stack's volumes, or the names of its networks. */
export function rivalsOf(project: Project, { containers, networks }: EngineInventory): readonly string[] {
  const own = (declared: Project['volumes']): readonly (string | undefined)[] =>
    Object.values(declared ?? {}).flatMap(({ name, external }) => (external === true ? [] : name));
  const volumes = Object.values(project.volumes ?? {}).map(({ name }) => name);
  const isTwin = (labels: Named<string> | null | undefined): boolean =>
    swarmName(labels?.['com.docker.compose.service'] ?? '') in project.services;
  const rivals = [
    ...containers.filter(
      ({ Mounts, Labels }) => isTwin(Labels) && Mounts?.some(({ Name = '' }) => volumes.includes(Name)),
    ),
    ...networks.filter(({ Name }) => own(project.networks).includes(Name)),
  ];
  return [...new Set(rivals.flatMap(({ Labels }) => composeProjectOf(Labels) ?? []))];
}

/** The project for which Compose has made a container, network or volume. Tasks only inherit the label from their image. */
export function composeProjectOf(labels: Named<string> | null | undefined): string | undefined {
  return labels?.['com.docker.swarm.task.id'] === undefined ? labels?.[PROJECT_LABEL] : undefined;
}
