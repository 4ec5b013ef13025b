import { create, NodeInventorySchema } from '../../../api/index.js';
import { Code, isSwarmError, shellWord } from '../../../base/index.js';
import { listCopies } from '../../data/client/copies.js';
import { isVolumeName, VolumeUsers } from '../../data/model/index.js';
import type { VolumeClaim } from '../../deployments/client/submit.js';
import { listInventory } from '../../inventory/client/index.js';
import { engineVolumeOf } from '../../inventory/model/index.js';
import { containersOfStack } from '../model/folder-roots.js';
import type { WithFolders } from '../model/folders.js';
import { noteFormerVolumes } from '../model/former-names.js';
import {
  checkExpected,
  checkNotOutdated,
  conflictingProjects,
  VolumeHolders,
  volumesToClaim,
  type Claims,
  type EngineInventory,
} from '../model/local-data.js';
import { projectNodeIdOf, type DeployTarget } from '../model/placement.js';
import type { Project } from '../model/project.js';
import {
  isUnknownSlotVolume,
  newSlotVolumes,
  recordedVolumesOf,
  type RecordedVolume,
} from '../model/recorded-volumes.js';
import type { NodePath, Remarks } from '../model/remarks.js';
import { swarmName } from '../model/swarm-names.js';
import type { ProjectDeps } from './compose-cli.js';

/** Which nodes have the project's volumes, and what follows from that for the deployment. */
export interface NodeData extends Claims {
  readonly holders: VolumeHolders;
  /**
   * An error text if a Compose project that still runs uses the stack's volumes or networks, which prevents the
   * deployment. Otherwise undefined.
   */
  readonly conflict: string | undefined;
}

/** Finds the project's volumes on the nodes. The nodes are asked only about volumes that no service uses yet. */
export async function findData(
  deps: ProjectDeps,
  project: Project,
  deployTarget: DeployTarget,
  { bound, expected }: WithFolders,
  remarks: Remarks,
): Promise<NodeData> {
  const { connection, compose, isAdmin } = deps;
  const users = new VolumeUsers(deployTarget.services);
  const needsSearch = (name: string): boolean =>
    users.of(name).length === 0 || expected.some(({ volume }) => volume === name);
  const recorded = recordedVolumesOf(project, deployTarget);
  const names = new Set([...Object.values(project.volumes ?? {}), ...recorded].map(({ name }) => name));
  const volumes = [
    ...[...names].filter((name) => isVolumeName(name) && needsSearch(name)),
    ...(await slotVolumesToSearch(connection, recorded, deployTarget)),
  ];
  const [own, asked] = await Promise.all([
    isAdmin ? inventoryOf(deps) : undefined,
    volumes.length === 0 ? [] : listInventory(connection, { volumes, compose: isAdmin }).catch(unlessDenied),
  ]);
  // The manager's own volumes come directly from its engine. Unlike `listInventory`, that also works if the leader is
  // stock Docker, which cannot ask the nodes for their volumes.
  const nodes = [...deployTarget.hostnames].map(([nodeId, hostname]) =>
    nodeId === deployTarget.nodeId && own !== undefined
      ? create(NodeInventorySchema, { nodeId, hostname, volumes: own.volumes.map(engineVolumeOf) })
      : (asked?.find((node) => node.nodeId === nodeId) ??
        create(NodeInventorySchema, { nodeId, hostname, unanswered: asked ? '' : 'a manager is stock' })),
  );
  const holders = new VolumeHolders(nodes, new Map(bound.map(({ volume }) => [volume, projectNodeIdOf(deployTarget)])));
  if (deployTarget.isPreview === true) {
    const isFirst = containersOfStack(project.name, deployTarget).length === 0;
    for (const name of isFirst ? volumes.filter((one) => holders.of(one).length > 0) : [])
      remarks.refuse('--preview', `a node has the volume ${name} already: choose another name for the preview`);
    return { holders, claims: new Map(), spreadClaims: new Map(), conflict: undefined };
  }
  const mayHaveRun = nodes.some((node) =>
    node.volumes.some(({ name, key }) => (project.volumes?.[key]?.name ?? name) !== name),
  );
  const usualName = mayHaveRun && deployTarget.adopted === undefined ? await compose.usualName() : project.name;
  const { claims, spreadClaims } = volumesToClaim(project, deployTarget, { holders, usualName, isAdmin }, remarks);
  if (deployTarget.takeoverContainers !== undefined && claims.size > 0) {
    const { copies = [] } = (await listCopies(connection, { volumes: [...claims.keys()] })) ?? {};
    checkNotOutdated(claims, copies, deployTarget, remarks);
  }
  const directoryOf = (name: string): NodePath | undefined => {
    const planned = bound.find(({ volume }) => volume === name)?.directory;
    return holders
      .of(name)
      .map((nodeId) => ({ nodeId, directory: planned ?? holders.on(nodeId, name)?.device ?? '' }))
      .find(({ directory }) => directory !== '');
  };
  noteFormerVolumes(project, deployTarget, directoryOf, remarks);
  if (isAdmin) checkExpected(expected, deployTarget, holders, remarks);
  const nodeOf = (name: string) =>
    claims.get(name) ?? deployTarget.records.find(({ volume }) => volume === name && volumes.includes(name))?.nodeId;
  const conflicts = nodes.flatMap(({ nodeId, hostname, containers }) => {
    const holding = containers.filter(
      ({ isRunning, service, mounts }) =>
        isRunning && swarmName(service) in project.services && mounts.some(({ source }) => nodeOf(source) === nodeId),
    );
    const names =
      nodeId === deployTarget.nodeId && own ? conflictingProjects(project, own) : holding.map((one) => one.project);
    const isTakenOver = (name: string): boolean => name === deployTarget.takeoverContainers?.[0]?.project;
    return names.flatMap((name) => (isTakenOver(name) ? [] : { name, hostname }));
  });
  return { holders, claims, spreadClaims, conflict: conflicts[0] && conflictWith(conflicts[0], deployTarget) };
}

/** The claims as the leader takes them, with one entry for each node. */
export function claimsByNode({
  claims,
  spreadClaims,
  deployTarget,
}: Claims & { readonly deployTarget: DeployTarget }): readonly VolumeClaim[] {
  return [...Map.groupBy(claims.keys(), (volume) => claims.get(volume) ?? '')].map(([nodeId, volumes]) => ({
    volumes,
    nodeId,
    node: deployTarget.hostnames.get(nodeId) ?? '',
    spread: volumes.flatMap((volume) => {
      const otherNodeIds = spreadClaims.get(volume);
      return otherNodeIds === undefined ? [] : { volume, otherNodeIds: [...otherNodeIds] };
    }),
  }));
}

/**
 * If the deployment adds slots: the names of their volumes, and of those that the nodes have for further slots. Once all
 * are recorded, the service finds them however it is scaled.
 */
async function slotVolumesToSearch(
  connection: ProjectDeps['connection'],
  recorded: readonly RecordedVolume[],
  deployTarget: DeployTarget,
): Promise<readonly string[]> {
  const growing = recorded.filter((volume) => newSlotVolumes(volume, deployTarget).length > 0);
  if (growing.length === 0) return [];
  const { copies = [] } = (await listCopies(connection, { volumes: growing.map(({ name }) => name) })) ?? {};
  const names = growing.flatMap((volume) => [
    ...newSlotVolumes(volume, deployTarget),
    ...copies.flatMap(({ name }) => (isUnknownSlotVolume(name, volume, deployTarget) ? name : [])),
  ]);
  return [...new Set(names)];
}

function conflictWith({ name, hostname }: Record<'name' | 'hostname', string>, { inventory }: DeployTarget): string {
  const down = `run docker compose -p ${shellWord(name)} down there first; named volumes stay`;
  const remedy = inventory === undefined ? down : `add --adopt=${shellWord(name)} to adopt it with all its data`;
  return `Compose still runs this project on ${hostname}: ${remedy}`;
}

/** For `catch`: a user who may only read cannot ask the nodes. */
function unlessDenied(error: unknown): undefined {
  if (!isSwarmError(error, Code.PERMISSION_DENIED)) throw error;
  return undefined;
}

async function inventoryOf({
  engine,
  connection,
}: Pick<ProjectDeps, 'engine' | 'connection'>): Promise<EngineInventory> {
  const get = <T>(path: string): Promise<T | undefined> =>
    engine.json<T>({ method: 'GET', path }, connection.signal).catch((error: unknown) => {
      // A manager may run without a Docker Engine. Its inventory is then empty.
      if (isSwarmError(error, Code.NOT_FOUND) || isSwarmError(error, Code.UNIMPLEMENTED)) return undefined;
      throw error;
    });
  const [volumes, networks = [], containers = []] = await Promise.all([
    get<{ readonly Volumes: EngineInventory['volumes'] | null }>('/volumes'),
    get<EngineInventory['networks']>('/networks'),
    get<EngineInventory['containers']>('/containers/json'),
  ]);
  return { volumes: volumes?.Volumes ?? [], networks, containers };
}
