import type { DataCopy, EngineVolume, NodeInventory } from '../../../api/index.js';
import { argv, commandLine, listOf } from '../../../base/index.js';
import { mayRunOn } from '../../../specs/constraints.js';
import { earlierNodesOf, isPerSlot, VolumeUsers } from '../../data/model/index.js';
import { folderOfVolume } from '../../folders/model/folder-names.js';
import { hasComposeDefaults, managersRunSwarmd } from './defaults.js';
import {
  isConstrained,
  pinnedNodeOf,
  pinningVolumesOf,
  projectNodeIdOf,
  staysWithData,
  type DeployTarget,
} from './placement.js';
import { replicasOf, type Declared, type Named, type NamedService, type Project } from './project.js';
import { isUnknownSlotVolume, recordedVolumesOf, type RecordedVolume } from './recorded-volumes.js';
import type { Remarks } from './remarks.js';
import { swarmName } from './swarm-names.js';

const PROJECT_LABEL = 'com.docker.compose.project';

/** The volumes, networks and containers of the manager's engine, as the Engine API lists them. */
export interface EngineInventory {
  readonly volumes: readonly {
    readonly Name: string;
    readonly Driver: string;
    readonly CreatedAt?: string;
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

  /** The names of the volumes that the nodes have listed. */
  get names(): readonly string[] {
    return [...this.#byName.keys()].sort();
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

/** Where the volumes are that the swarm does not know yet. */
export interface Claims {
  /** The id of a node, by volume name. */
  readonly claims: ReadonlyMap<string, string>;
  /**
   * Those of the claimed volumes whose services are spread, so that each node may come to have its own copy. Each has
   * the ids of the other nodes that have a copy already.
   */
  readonly spreadClaims: ReadonlyMap<string, readonly string[]>;
}

/**
 * Decides to which node each new volume is assigned. Such an assignment is called a claim. Without it, the first task
 * could start on a node that lacks the volume's data. The deployment is refused if the right node is unclear.
 */
export function volumesToClaim(
  project: Project,
  deployTarget: DeployTarget,
  facts: DataFacts,
  remarks: Remarks,
): Claims {
  const mounting = new VolumeUsers(deployTarget.services);
  const recorded = new Set(deployTarget.records.map(({ volume }) => volume));
  const isTakeover = deployTarget.takeoverContainers !== undefined;
  // In a takeover, a volume counts as new even if it has a record. That record may be from a takeover that has just
  // failed, and that the leader is still undoing.
  const isNew = ({ name }: { readonly name: string }): boolean =>
    (isTakeover || !recorded.has(name)) && mounting.of(name).length === 0;
  const placeOf = (id: string) =>
    id === deployTarget.nodeId && deployTarget.isRemote !== true ? 'this machine' : deployTarget.hostnames.get(id);
  const claims = new Map<string, string>();
  const spreadClaims = new Map<string, readonly string[]>();
  for (const volume of newVolumesOf(project, deployTarget, facts.holders, isNew)) {
    const { key, name, users, kind } = volume;
    const [nodeId, ...others] = candidatesFor(volume, deployTarget, facts.holders);
    const hasSeveralCopies = kind === 'spread' && users.some(({ service }) => replicasOf(service) > 1);
    // A stock leader cannot take a claim back when the service needs a copy on each node.
    const mayClaim = facts.isAdmin && (kind !== 'spread' || managersRunSwarmd(deployTarget));
    if (nodeId === undefined) {
      noteUnreachable(volume, facts.holders, remarks);
      if (kind !== 'single') continue;
      checkAbsent(volume, { ...facts, stack: project.name, place: placeOf(deployTarget.nodeId) }, remarks);
      if (facts.isAdmin && needsThisNode(users, deployTarget, isNew)) claims.set(name, deployTarget.nodeId);
    } else if (!mayClaim || (others.length > 0 && !hasSeveralCopies)) {
      const hasChoice = deployTarget.nodes.filter((node) => mayRunOn(node, constraintsOf(users))).length > 1;
      if (hasChoice && !hasSeveralCopies) refuseChoice(volume, [nodeId, ...others], deployTarget, remarks);
    } else if ((facts.holders.on(nodeId, name)?.driver ?? 'local') === 'local') {
      claims.set(name, nodeId);
      if (kind === 'spread') spreadClaims.set(name, others);
      if (folderOfVolume(project.name, name) !== undefined || isTakeover || hasSeveralCopies) continue;
      const text = `tasks run ${placeOf(nodeId) === 'this machine' ? 'here' : 'there'}, because ${placeOf(nodeId)} already has`;
      remarks.note('present-volume', `volumes.${key}`, text, { about: name });
    }
  }
  if (isTakeover) checkRecords(project, deployTarget, remarks);
  return { claims, spreadClaims };
}

/** A volume whose node the swarm will remember, and does not know yet. */
interface NewVolume extends RecordedVolume {
  /** `single`: all tasks of its services stay with it. `slot`: one replica does. `spread`: each node may get its own. */
  readonly kind: 'single' | 'slot' | 'spread';
}

/** Of the volumes of slots, only those that a node has are listed, even if the slot has no replica now. */
function newVolumesOf(
  project: Project,
  deployTarget: DeployTarget,
  holders: VolumeHolders,
  isNew: (volume: RecordedVolume) => boolean,
): readonly NewVolume[] {
  return recordedVolumesOf(project, deployTarget).flatMap((volume): readonly NewVolume[] => {
    if (isPerSlot(volume.name)) {
      const names = holders.names.filter((name) => isUnknownSlotVolume(name, volume, deployTarget));
      return names.map((name) => ({ ...volume, name, kind: 'slot' }));
    }
    if (!isNew(volume)) return [];
    const staying = volume.users.filter((user) => staysWithData(user, deployTarget));
    return [staying.length > 0 ? { ...volume, users: staying, kind: 'single' } : { ...volume, kind: 'spread' }];
  });
}

/** Reports the copies of a volume that its services cannot get, as because of their constraints. They start empty. */
function noteUnreachable({ name, users }: NewVolume, holders: VolumeHolders, remarks: Remarks): void {
  const outcome = `${listOf(users.map((user) => user.name))} will run on another node, with an EMPTY volume`;
  const remedy = 'to keep it, deploy without --adopt and with constraints that allow its node';
  for (const nodeId of holders.of(name)) remarks.leave({ volume: name, nodeId, outcome, remedy });
}

/** The ids of the nodes that have the volume, narrowed by a takeover or by the constraints of its services. */
function candidatesFor(
  { name, users, kind }: NewVolume,
  deployTarget: DeployTarget,
  holders: VolumeHolders,
): readonly string[] {
  const having = holders.of(name);
  // Compose cannot have used the volume of a slot.
  if (deployTarget.takeoverContainers !== undefined && kind !== 'slot')
    return having.filter((id) => id === projectNodeIdOf(deployTarget));
  const allowed = having.filter((id) =>
    deployTarget.nodes.some((node) => node.id === id && mayRunOn(node, constraintsOf(users))),
  );
  return allowed.length > 0 || kind !== 'single' ? allowed : having.filter((id) => id === deployTarget.nodeId);
}

function constraintsOf(users: readonly NamedService[]): readonly string[] {
  return users.flatMap(({ service }) => service.deploy?.placement?.constraints ?? []);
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

/** Refuses a takeover of a copy whose data have moved away. No task would start on it, with Compose stopped already. */
export function checkNotOutdated(
  claims: Claims['claims'],
  copies: readonly DataCopy[],
  { records }: DeployTarget,
  remarks: Remarks,
): void {
  for (const { name, nodeId, hostname, isOutdated } of copies) {
    // `checkRecords` refuses a volume that is recorded on another node.
    const isElsewhere = records.some((record) => record.volume === name && record.nodeId !== nodeId);
    if (!isOutdated || claims.get(name) !== nodeId || isElsewhere) continue;
    const assign = commandLine(argv`swarmctl data assign ${name} --node ${hostname}`);
    const cause = `${name} on ${hostname} is outdated, because the swarm has continued with another copy`;
    remarks.refuse('--adopt', `${cause}: if Compose has the current data, run ${assign}`);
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
    const hasMoved = earlierNodesOf(record).length > 0 || record.moveId !== '' || record.restoredFrom !== '';
    if (hasMoved) continue;
    if (holders.on(record.nodeId, volume)?.device !== '') continue;
    const steps = `${commandLine(argv`swarmctl data forget ${volume}`)}, and ${commandLine(argv`docker volume rm ${volume}`)} on ${deployTarget.hostnames.get(record.nodeId)}`;
    const remedy = `to keep that volume, remove from; to delete its files and use ${directory}, remove the stack, and run ${steps}`;
    remarks.refuse(path, `from has no effect, because the folder has the volume ${volume} already: ${remedy}`);
  }
}

/**
 * Whether a new volume that several services share must be assigned to the manager in use. That is needed only for
 * services without the Compose defaults, as beside a stock manager, because no group label keeps them on one node. If the
 * first task chose the volume's node, another service that is pinned elsewhere could not run.
 */
function needsThisNode(
  users: readonly NamedService[],
  deployTarget: DeployTarget,
  isNew: (volume: Declared) => boolean,
): boolean {
  if (users.length === 1 || users.some((namedService) => hasComposeDefaults(namedService, deployTarget))) return false;
  if (users.some((namedService) => pinnedNodeOf(namedService, deployTarget)?.nodeId === deployTarget.nodeId))
    return true;
  const isFree = users.every(
    (namedService) => !isConstrained(namedService) && pinningVolumesOf(namedService, deployTarget).every(isNew),
  );
  return isFree && users.some((namedService) => pinningVolumesOf(namedService, deployTarget).length > 1);
}

/**
 * Checks a volume that no node has, and that would therefore start empty. It refuses the deployment if Compose
 * has the data under another name, or if the volume is external and its node is unknown.
 */
function checkAbsent(
  { key, name, external, driver_opts, users }: NewVolume,
  facts: DataFacts & {
    readonly stack: string;
    readonly place: string | undefined;
  },
  remarks: Remarks,
): void {
  // A volume with a `device` has the same files under every name, so no other name needs to be searched.
  if (driver_opts?.['device'] === undefined && name === `${facts.stack}_${key}`) {
    const usual = `${facts.usualName}_${key}`;
    if (usual !== name && facts.holders.of(usual).length > 0) {
      const remedy = `give it "name: ${usual}", or set COMPOSE_PROJECT_NAME=${facts.stack} to begin without them`;
      remarks.refuse(`volumes.${key}`, `docker compose keeps its data in ${usual}, and ${name} is empty: ${remedy}`);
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
