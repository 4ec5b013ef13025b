import {
  nodeMatches,
  parseConstraints,
  unlessWrong,
  type EngineVolume,
  type NodeInventory,
} from '../../../api/index.js';
import { argv, commandLine } from '../../../base/index.js';
import { isVolumeName, VolumeUsers } from '../../data/model/index.js';
import { formerNamesOf } from './former-names.js';
import { hasComposeDefaults } from './defaults.js';
import { folderOfVolume } from '../../folders/model/folder-names.js';
import { homeIdOf, homeOf, isConstrained, staysWithData, tyingVolumesOf, type DeployTarget } from './placement.js';
import { membersOf, type Declared, type NamedService, type Named, type Project } from './project.js';
import type { Remarks } from './remarks.js';
import { swarmName } from './swarm-names.js';

const PROJECT_LABEL = 'com.docker.compose.project';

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

/** Which nodes have a volume. */
export class VolumeHolders {
  readonly #byName: ReadonlyMap<string, readonly (EngineVolume & { readonly nodeId: string })[]>;

  /** @param bound the volumes that the deployment creates for directories, with the id of their node. */
  constructor(
    readonly nodes: readonly NodeInventory[],
    private readonly bound: ReadonlyMap<string, string>,
  ) {
    const all = nodes.flatMap(({ nodeId, volumes }) => volumes.map((volume) => ({ ...volume, nodeId })));
    this.#byName = Map.groupBy(all, ({ name }) => name);
  }

  /** The ids of the nodes. */
  of(name: string): readonly string[] {
    const bound = this.bound.get(name);
    return bound === undefined ? (this.#byName.get(name)?.map(({ nodeId }) => nodeId) ?? []) : [bound];
  }

  on(nodeId: string, name: string): EngineVolume | undefined {
    return this.#byName.get(name)?.find((volume) => volume.nodeId === nodeId);
  }
}

/** A folder with `from: DIRECTORY` whose volume the swarm has already. */
export type ExpectedFolder = Readonly<Record<'volume' | 'directory' | 'path', string>>;

export interface DataFacts {
  readonly holders: VolumeHolders;
  /** The project's name under `docker compose up`. */
  readonly usualName: string;
  /** Other users assign no volumes. */
  readonly isAdmin: boolean;
}

/** A volume that ties services to a node, and that the swarm does not know yet. */
interface NewVolume extends Declared {
  readonly key: string;
  readonly users: readonly NamedService[];
}

/** The volumes to assign before their first task, which could otherwise start on any node, with the id of their node. */
export function volumesToClaim(
  project: Project,
  site: DeployTarget,
  facts: DataFacts,
  remarks: Remarks,
): ReadonlyMap<string, string> {
  const [mounting, recorded] = [new VolumeUsers(site.services), new Set(site.records.map(({ volume }) => volume))];
  const isUnused = (name: string): boolean => mounting.of(name).length === 0;
  // A takeover that has just failed may still be forgetting its records.
  const isNew = ({ name }: { readonly name: string }): boolean =>
    (site.leaving !== undefined || !recorded.has(name)) && isUnused(name);
  const ties = membersOf(project)
    .filter((member) => staysWithData(member, site))
    .flatMap((member) =>
      [...new Set(tyingVolumesOf(member, site).map(({ key }) => key))].map((key) => ({ key, member })),
    );
  const tiesByKey = Map.groupBy(ties, ({ key }) => key);
  const volumes = Object.entries(project.volumes ?? {})
    .map(([key, volume]) => ({ ...volume, key, users: (tiesByKey.get(key) ?? []).map(({ member }) => member) }))
    .filter((volume) => volume.users.length > 0 && isVolumeName(volume.name) && isNew(volume));
  const placeOf = (id: string) =>
    id === site.nodeId && site.isRemote !== true ? 'this machine' : site.hostnames.get(id);
  const formerNames = formerNamesOf(project, site, isUnused);
  const claims = new Map<string, string>();
  for (const volume of volumes) {
    const { key, name, users } = volume;
    const [nodeId, ...others] = candidatesFor(volume, site, facts.holders);
    if (nodeId === undefined) {
      checkAbsent(volume, { ...facts, stack: project.name, place: placeOf(site.nodeId), formerNames }, remarks);
      if (facts.isAdmin && needsThisNode(users, site, isNew)) claims.set(name, site.nodeId);
    } else if (others.length > 0 || !facts.isAdmin) {
      if (site.nodes.filter((node) => mayRunOn(node, users)).length > 1)
        refuseChoice(volume, [nodeId, ...others], site, remarks);
    } else if ((facts.holders.on(nodeId, name)?.driver ?? 'local') === 'local') {
      claims.set(name, nodeId);
      if (folderOfVolume(project.name, name) !== undefined || site.leaving !== undefined) continue;
      const text = `tasks run ${placeOf(nodeId) === 'this machine' ? 'here' : 'there'}, because ${placeOf(nodeId)} already has`;
      remarks.note('present-volume', `volumes.${key}`, text, { about: name });
    }
  }
  if (site.leaving !== undefined) checkRecords(project, site, remarks);
  return claims;
}

/** The nodes that have the volume. A takeover has chosen among them, and so may a constraint. */
function candidatesFor({ name, users }: NewVolume, site: DeployTarget, holders: VolumeHolders): readonly string[] {
  const having = holders.of(name);
  if (site.leaving !== undefined) return having.filter((id) => id === homeIdOf(site));
  const allowed = having.filter((id) => site.nodes.some((node) => node.id === id && mayRunOn(node, users)));
  return allowed.length > 0 ? allowed : having.filter((id) => id === site.nodeId);
}

/** The leader refuses a constraint that cannot be read. */
function mayRunOn(node: DeployTarget['nodes'][number], users: readonly NamedService[]): boolean {
  const written = users.flatMap(({ service }) => service.deploy?.placement?.constraints ?? []);
  return nodeMatches(unlessWrong(() => parseConstraints(written)) ?? [], node);
}

function refuseChoice(
  { key, name }: NewVolume,
  nodeIds: readonly string[],
  site: DeployTarget,
  remarks: Remarks,
): void {
  const nodes = nodeIds.map((id) => site.hostnames.get(id) ?? id).sort();
  const assign = commandLine(argv`swarmctl data assign ${name} --node ${nodes.length > 1 ? 'NODE' : nodes.join()}`);
  const text =
    nodes.length > 1
      ? `${nodes.join(' and ')} each have a volume ${name}: choose the one with your data, as an admin, with ${assign}`
      : `a node has ${name} already, and tasks could start without it: an admin can run ${assign}`;
  remarks.refuse(`volumes.${key}`, text);
}

/** An earlier stack may have used a volume of the same name on another node. */
function checkRecords({ volumes = {} }: Project, site: DeployTarget, remarks: Remarks): void {
  for (const [key, { name }] of Object.entries(volumes)) {
    const { nodeId = homeIdOf(site) } = site.records.find(({ volume }) => volume === name) ?? {};
    if (nodeId === homeIdOf(site)) continue;
    const assign = commandLine(argv`swarmctl data assign ${name} --node ${site.hostnames.get(homeIdOf(site)) ?? ''}`);
    const cause = `the swarm has last used ${name} on ${site.hostnames.get(nodeId) ?? 'a node that has left'}`;
    remarks.refuse(`volumes.${key}`, `${cause}: if Compose has the current data, run ${assign}`);
  }
}

/** Refuses a `from` that came too late. A volume that has moved or was restored may have begun in that directory. */
export function checkExpected(
  expected: readonly ExpectedFolder[],
  site: DeployTarget,
  holders: VolumeHolders,
  remarks: Remarks,
): void {
  for (const { volume, directory, path } of expected) {
    const record = site.records.find((one) => one.volume === volume);
    if (record === undefined || record.earlierNodeIds.length > 0 || record.moveId !== '' || record.restoredFrom !== '')
      continue;
    if (holders.on(record.nodeId, volume)?.device !== '') continue;
    const steps = `${commandLine(argv`swarmctl data forget ${volume}`)}, and ${commandLine(argv`docker volume rm ${volume}`)} on ${site.hostnames.get(record.nodeId)}`;
    const remedy = `to keep that volume, remove from; to delete its files and use ${directory}, remove the stack, and run ${steps}`;
    remarks.refuse(path, `from has no effect, because the folder has the volume ${volume} already: ${remedy}`);
  }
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
 * Says where the files may be that the user expects in a volume which no node has.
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
    if (facts.holders.of(usual).length > 0) {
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
function composeProjectOf(labels: Named<string> | null | undefined): string | undefined {
  return labels?.['com.docker.swarm.task.id'] === undefined ? labels?.[PROJECT_LABEL] : undefined;
}
