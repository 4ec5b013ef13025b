import {
  nodeMatches,
  parseConstraints,
  unlessWrong,
  type EngineVolume,
  type NodeInventory,
} from '../../../api/index.js';
import { argv, commandLine } from '../../../base/index.js';
import { isVolumeName, VolumeUsers } from '../../data/model/index.js';
import { folderOfVolume } from '../../folders/model/folder-names.js';
import { hasComposeDefaults } from './defaults.js';
import { formerNamesOf } from './former-names.js';
import {
  isConstrained,
  pinnedNodeOf,
  pinningVolumesOf,
  projectNodeIdOf,
  staysWithData,
  type DeployTarget,
} from './placement.js';
import { membersOf, type Declared, type Named, type NamedService, type Project } from './project.js';
import type { Remarks } from './remarks.js';
import { swarmName } from './swarm-names.js';

const PROJECT_LABEL = 'com.docker.compose.project';

/** The volumes, networks and containers of the manager's engine, as the Engine API lists them. */
export interface EngineInventory {
  readonly volumes: readonly {
    readonly Name: string;
    readonly Driver: string;
    readonly Options?: Named<string> | null;
    readonly Labels?: Named<string> | null;
  }[];
  readonly networks: readonly { readonly Name: string; readonly Labels?: Named<string> | null }[];
  /** The running containers. Only the facts for folders (`FolderFacts`) include stopped containers too. */
  readonly containers: readonly {
    readonly Labels?: Named<string> | null;
    readonly Mounts?: readonly Partial<Record<'Name' | 'Type' | 'Source' | 'Destination', string>>[] | null;
  }[];
}

/** Tells which nodes have a volume of a given name, according to the nodes' inventories. */
export class VolumeHolders {
  readonly #byName: ReadonlyMap<string, readonly (EngineVolume & { readonly nodeId: string })[]>;

  /**
   * @param bound the volumes that the deployment will create for a node's directories, each with the id of that node.
   */
  constructor(
    readonly nodes: readonly NodeInventory[],
    private readonly bound: ReadonlyMap<string, string>,
  ) {
    const all = nodes.flatMap(({ nodeId, volumes }) => volumes.map((volume) => ({ ...volume, nodeId })));
    this.#byName = Map.groupBy(all, ({ name }) => name);
  }

  /** The ids of the nodes that have the volume, or will get it in this deployment. */
  of(name: string): readonly string[] {
    const bound = this.bound.get(name);
    return bound === undefined ? (this.#byName.get(name)?.map(({ nodeId }) => nodeId) ?? []) : [bound];
  }

  /** The volume with this name on one node. */
  on(nodeId: string, name: string): EngineVolume | undefined {
    return this.#byName.get(name)?.find((volume) => volume.nodeId === nodeId);
  }
}

/** A folder for which the Compose file says `from: DIRECTORY`, although the swarm has a volume for it already. */
export type ExpectedFolder = Readonly<Record<'volume' | 'directory' | 'path', string>>;

/** The facts that decide to which node a new volume is assigned. */
export interface DataFacts {
  readonly holders: VolumeHolders;
  /** The name that `docker compose up` gives the project, which may differ from the stack's name. */
  readonly usualName: string;
  /** Whether the user is an admin. Only an admin may assign volumes to nodes. */
  readonly isAdmin: boolean;
}

/** A volume that pins services to a node, and that the swarm does not know yet. */
interface NewVolume extends Declared {
  readonly key: string;
  readonly users: readonly NamedService[];
}

/**
 * Decides to which node each new volume is assigned, and returns the node's id by volume name. Such an assignment is
 * called a claim. Without it, the first task could start on a node that lacks the volume's data. The deployment is
 * refused if the right node is unclear.
 */
export function volumesToClaim(
  project: Project,
  deployTarget: DeployTarget,
  facts: DataFacts,
  remarks: Remarks,
): ReadonlyMap<string, string> {
  const mounting = new VolumeUsers(deployTarget.services);
  const recorded = new Set(deployTarget.records.map(({ volume }) => volume));
  const isUnused = (name: string): boolean => mounting.of(name).length === 0;
  // In a takeover, a volume counts as new even if it has a record. That record may be from a takeover that has just
  // failed, and that the leader is still undoing.
  const isNew = ({ name }: { readonly name: string }): boolean =>
    (deployTarget.takeoverContainers !== undefined || !recorded.has(name)) && isUnused(name);
  const ties = membersOf(project)
    .filter((member) => staysWithData(member, deployTarget))
    .flatMap((member) =>
      [...new Set(pinningVolumesOf(member, deployTarget).map(({ key }) => key))].map((key) => ({ key, member })),
    );
  const tiesByKey = Map.groupBy(ties, ({ key }) => key);
  const volumes = Object.entries(project.volumes ?? {})
    .map(([key, volume]) => ({ ...volume, key, users: (tiesByKey.get(key) ?? []).map(({ member }) => member) }))
    .filter((volume) => volume.users.length > 0 && isVolumeName(volume.name) && isNew(volume));
  const placeOf = (id: string) =>
    id === deployTarget.nodeId && deployTarget.isRemote !== true ? 'this machine' : deployTarget.hostnames.get(id);
  const formerNames = formerNamesOf(project, deployTarget, isUnused);
  const claims = new Map<string, string>();
  for (const volume of volumes) {
    const { key, name, users } = volume;
    const [nodeId, ...others] = candidatesFor(volume, deployTarget, facts.holders);
    if (nodeId === undefined) {
      checkAbsent(volume, { ...facts, stack: project.name, place: placeOf(deployTarget.nodeId), formerNames }, remarks);
      if (facts.isAdmin && needsThisNode(users, deployTarget, isNew)) claims.set(name, deployTarget.nodeId);
    } else if (others.length > 0 || !facts.isAdmin) {
      if (deployTarget.nodes.filter((node) => mayRunOn(node, users)).length > 1)
        refuseChoice(volume, [nodeId, ...others], deployTarget, remarks);
    } else if ((facts.holders.on(nodeId, name)?.driver ?? 'local') === 'local') {
      claims.set(name, nodeId);
      if (folderOfVolume(project.name, name) !== undefined || deployTarget.takeoverContainers !== undefined) continue;
      const text = `tasks run ${placeOf(nodeId) === 'this machine' ? 'here' : 'there'}, because ${placeOf(nodeId)} already has`;
      remarks.note('present-volume', `volumes.${key}`, text, { about: name });
    }
  }
  if (deployTarget.takeoverContainers !== undefined) checkRecords(project, deployTarget, remarks);
  return claims;
}

/** The ids of the nodes that have the volume, narrowed by a takeover or by the constraints of its services. */
function candidatesFor(
  { name, users }: NewVolume,
  deployTarget: DeployTarget,
  holders: VolumeHolders,
): readonly string[] {
  const having = holders.of(name);
  if (deployTarget.takeoverContainers !== undefined) return having.filter((id) => id === projectNodeIdOf(deployTarget));
  const allowed = having.filter((id) => deployTarget.nodes.some((node) => node.id === id && mayRunOn(node, users)));
  return allowed.length > 0 ? allowed : having.filter((id) => id === deployTarget.nodeId);
}

/**
 * Whether the node meets the constraints of all these services. Invalid constraints are ignored here, because the
 * leader refuses them later.
 */
function mayRunOn(node: DeployTarget['nodes'][number], users: readonly NamedService[]): boolean {
  const written = users.flatMap(({ service }) => service.deploy?.placement?.constraints ?? []);
  return nodeMatches(unlessWrong(() => parseConstraints(written)) ?? [], node);
}

function refuseChoice(
  { key, name }: NewVolume,
  nodeIds: readonly string[],
  deployTarget: DeployTarget,
  remarks: Remarks,
): void {
  const nodes = nodeIds.map((id) => deployTarget.hostnames.get(id) ?? id).sort();
  const assign = commandLine(argv`swarmctl data assign ${name} --node ${nodes.length > 1 ? 'NODE' : nodes.join()}`);
  const text =
    nodes.length > 1
      ? `${nodes.join(' and ')} each have a volume ${name}: choose the one with your data, as an admin, with ${assign}`
      : `a node has ${name} already, and tasks could start without it: an admin can run ${assign}`;
  remarks.refuse(`volumes.${key}`, text);
}

/**
 * Refuses a takeover if the swarm has recorded one of its volumes on another node, as an earlier stack may have done.
 */
function checkRecords({ volumes = {} }: Project, deployTarget: DeployTarget, remarks: Remarks): void {
  for (const [key, { name }] of Object.entries(volumes)) {
    const { nodeId = projectNodeIdOf(deployTarget) } = deployTarget.records.find(({ volume }) => volume === name) ?? {};
    if (nodeId === projectNodeIdOf(deployTarget)) continue;
    const assign = commandLine(
      argv`swarmctl data assign ${name} --node ${deployTarget.hostnames.get(projectNodeIdOf(deployTarget)) ?? ''}`,
    );
    const cause = `the swarm has last used ${name} on ${deployTarget.hostnames.get(nodeId) ?? 'a node that has left'}`;
    remarks.refuse(`volumes.${key}`, `${cause}: if Compose has the current data, run ${assign}`);
  }
}

/**
 * Refuses `from: DIRECTORY` for a folder whose volume already exists and is not bound to a directory, because `from`
 * would have no effect. A volume that was moved or restored is accepted, because its data may have come from that
 * directory.
 */
export function checkExpected(
  expected: readonly ExpectedFolder[],
  deployTarget: DeployTarget,
  holders: VolumeHolders,
  remarks: Remarks,
): void {
  for (const { volume, directory, path } of expected) {
    const record = deployTarget.records.find((one) => one.volume === volume);
    if (record === undefined) continue;
    const hasMoved = record.earlierNodeIds.length > 0 || record.moveId !== '' || record.restoredFrom !== '';
    if (hasMoved) continue;
    if (holders.on(record.nodeId, volume)?.device !== '') continue;
    const steps = `${commandLine(argv`swarmctl data forget ${volume}`)}, and ${commandLine(argv`docker volume rm ${volume}`)} on ${deployTarget.hostnames.get(record.nodeId)}`;
    const remedy = `to keep that volume, remove from; to delete its files and use ${directory}, remove the stack, and run ${steps}`;
    remarks.refuse(path, `from has no effect, because the folder has the volume ${volume} already: ${remedy}`);
  }
}

/**
 * Whether a new volume that several services share must be assigned to the manager in use. That is needed only for
 * services without the Compose defaults, as under older managers, because no group label keeps them on one node. If the
 * first task chose the volume's node, another service that is pinned elsewhere could not run.
 */
function needsThisNode(
  users: readonly NamedService[],
  deployTarget: DeployTarget,
  isNew: (volume: Declared) => boolean,
): boolean {
  if (users.length === 1 || users.some((member) => hasComposeDefaults(member, deployTarget))) return false;
  if (users.some((member) => pinnedNodeOf(member, deployTarget)?.nodeId === deployTarget.nodeId)) return true;
  const isFree = users.every((member) => !isConstrained(member) && pinningVolumesOf(member, deployTarget).every(isNew));
  return isFree && users.some((member) => pinningVolumesOf(member, deployTarget).length > 1);
}

/**
 * Checks a volume that no node has, and that would therefore start empty. It reports a volume with another name that
 * may hold the expected data, and refuses an external volume whose node is unknown.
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
  // A volume with a `device` has the same files under every name, so no other name needs to be searched.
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

/**
 * The names of the Compose projects on the manager's engine whose containers use the stack's volumes, or whose networks
 * have the names of the stack's networks.
 */
export function conflictingProjects(project: Project, { containers, networks }: EngineInventory): readonly string[] {
  const own = (declared: Project['volumes']): readonly (string | undefined)[] =>
    Object.values(declared ?? {}).flatMap(({ name, external }) => (external === true ? [] : name));
  const volumes = Object.values(project.volumes ?? {}).map(({ name }) => name);
  const isProjectService = (labels: Named<string> | null | undefined): boolean =>
    swarmName(labels?.['com.docker.compose.service'] ?? '') in project.services;
  const conflicting = [
    ...containers.filter(
      ({ Mounts, Labels }) => isProjectService(Labels) && Mounts?.some(({ Name = '' }) => volumes.includes(Name)),
    ),
    ...networks.filter(({ Name }) => own(project.networks).includes(Name)),
  ];
  return [...new Set(conflicting.flatMap(({ Labels }) => composeProjectOf(Labels) ?? []))];
}

/**
 * The Compose project that a container or network belongs to, according to its labels. Undefined for a task of the
 * swarm, which may have inherited the label from an image that Compose built.
 */
function composeProjectOf(labels: Named<string> | null | undefined): string | undefined {
  return labels?.['com.docker.swarm.task.id'] === undefined ? labels?.[PROJECT_LABEL] : undefined;
}
