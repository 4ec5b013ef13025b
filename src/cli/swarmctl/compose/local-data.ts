import { isVolumeName, mountsVolume } from '../../../features/data/model/index.js';
import { homeOf, isConstrained, staysWithData, tyingVolumesOf, type Site } from './placement.js';
import { membersOf, type Member, type Named, type Project } from './project.js';
import type { Remarks } from './remarks.js';

const PROJECT_LABEL = 'com.docker.compose.project';
export const VOLUME_LABEL = 'com.docker.compose.volume';

/** What the manager's engine holds, in the words of its API. */
export interface Holdings {
  readonly volumes: readonly {
    readonly Name: string;
    readonly Driver: string;
    readonly Labels?: Named<string> | null;
  }[];
  readonly networks: readonly { readonly Name: string; readonly Labels?: Named<string> | null }[];
  /** Those that run. */
  readonly containers: readonly {
    readonly Labels?: Named<string> | null;
    readonly Mounts?: readonly { readonly Name?: string }[] | null;
  }[];
}

export interface DataFacts extends Pick<Holdings, 'volumes'> {
  /** The volumes whose node the swarm knows. */
  readonly recorded: readonly string[];
  /** The project's name under `docker compose up`. */
  readonly usualName: string;
  /** Other users cannot look at the manager's volumes, and assign none. */
  readonly isAdmin: boolean;
}

/** The volumes to assign to this node before their first task, which could otherwise start on any node. */
export function volumesToClaim(project: Project, site: Site, facts: DataFacts, remarks: Remarks): readonly string[] {
  const isUnused = (name: string): boolean => !site.services.some((service) => mountsVolume(service, name));
  const isNew = ({ name }: { readonly name: string }): boolean => !facts.recorded.includes(name) && isUnused(name);
  const staying = membersOf(project).filter((member) => staysWithData(member, site));
  const place = site.isRemote === true ? site.hostnames.get(site.nodeId) : 'this machine';
  return Object.entries(project.volumes ?? {}).flatMap(([key, { name, external, driver_opts }]) => {
    const users = staying.filter((member) => tyingVolumesOf(member, site).some((volume) => volume.key === key));
    if (users.length === 0 || !isVolumeName(name) || !isNew({ name })) return [];
    const here = facts.volumes.find(({ Name }) => Name === name);
    if (here !== undefined) {
      if (here.Driver !== 'local') return [];
      remarks.note(
        `volumes.${key}`,
        `${name} is on ${place} already, so its tasks run ${site.isRemote === true ? 'there' : 'here'}`,
      );
      return [name];
    }
    // The files of a device are the same under every name.
    const isByName = driver_opts?.['device'] === undefined;
    const usual = `${facts.usualName}_${key}`;
    if (isByName && name === `${project.name}_${key}` && facts.volumes.some(({ Name }) => Name === usual)) {
      const remedy = `give it "name: ${usual}", or set COMPOSE_PROJECT_NAME=${project.name} to begin without them`;
      remarks.refuse(`volumes.${key}`, `docker compose keeps its data in ${usual}, and ${name} is empty: ${remedy}`);
    }
    const left = facts.recorded.find((one) => one.endsWith(`_${key}`) && isUnused(one));
    if (isByName && name === `${project.name}_${key}` && left !== undefined) {
      remarks.note(`volumes.${key}`, `${name} begins empty; if the stack was renamed, give it "name: ${left}"`);
    }
    if (external === true && !users.some(isConstrained)) {
      const assign = `swarmctl data assign ${name} --node NODE`;
      const text = facts.isAdmin
        ? `${name} is not on ${place}: create it, or name its node with ${assign}`
        : `the swarm does not know the node of ${name}: an admin can run ${assign}`;
      remarks.refuse(`volumes.${key}.external`, text);
    }
    if (users.length === 1 || !facts.isAdmin) return [];
    // If the other users chose the node, a service with a further tie could find none.
    const isTied = (member: Member): boolean => homeOf(member, site)?.nodeId === site.nodeId;
    const isFree = users.every((member) => !isConstrained(member) && tyingVolumesOf(member, site).every(isNew));
    return users.some(isTied) || (isFree && users.some((member) => tyingVolumesOf(member, site).length > 1))
      ? [name]
      : [];
  });
}

/** The Compose projects on this machine that use the stack's volumes, or the names of its networks. */
export function rivalsOf(project: Project, { containers, networks }: Holdings): readonly string[] {
  const own = (declared: Project['volumes']): readonly (string | undefined)[] =>
    Object.values(declared ?? {}).flatMap(({ name, external }) => (external === true ? [] : name));
  // Tasks inherit the project's label from their image.
  const plain = containers.filter(({ Labels }) => Labels?.['com.docker.swarm.task.id'] === undefined);
  const volumes = Object.values(project.volumes ?? {}).map(({ name }) => name);
  const isTwin = (labels: Named<string> | null | undefined): boolean =>
    (labels?.['com.docker.compose.service'] ?? '') in project.services;
  const rivals = [
    ...plain.filter(({ Mounts, Labels }) => isTwin(Labels) && Mounts?.some(({ Name = '' }) => volumes.includes(Name))),
    ...networks.filter(({ Name }) => own(project.networks).includes(Name)),
  ];
  return [...new Set(rivals.flatMap(({ Labels }) => Labels?.[PROJECT_LABEL] ?? []))];
}
