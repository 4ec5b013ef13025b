import { create, NodeInventorySchema } from '../../../api/index.js';
import { Code, isSwarmError, shellWord } from '../../../base/index.js';
import { isVolumeName, VolumeUsers } from '../../data/model/index.js';
import { listInventory } from '../../inventory/client/index.js';
import { engineVolumeOf } from '../../inventory/model/index.js';
import { containersOfStack } from '../model/folder-roots.js';
import type { WithFolders } from '../model/folders.js';
import { checkExpected, rivalsOf, VolumeHolders, volumesToClaim, type EngineInventory } from '../model/local-data.js';
import { homeIdOf, type DeployTarget } from '../model/placement.js';
import type { Project } from '../model/project.js';
import type { Remarks } from '../model/remarks.js';
import { swarmName } from '../model/swarm-names.js';
import type { ProjectDeps } from './compose-cli.js';

export interface NodeData {
  readonly holders: VolumeHolders;
  /** The volumes to assign, with the id of their node. */
  readonly claims: ReadonlyMap<string, string>;
  /** Set while `docker compose up` holds what the stack needs. */
  readonly conflict: string | undefined;
}

/** Finds the project's volumes on the nodes. These are asked only about volumes that the swarm does not use yet. */
export async function findData(
  tools: ProjectDeps,
  project: Project,
  site: DeployTarget,
  { bound, expected }: WithFolders,
  remarks: Remarks,
): Promise<NodeData> {
  const { connection, compose, isAdmin } = tools;
  const users = new VolumeUsers(site.services);
  const volumes = Object.values(project.volumes ?? {}).flatMap(({ name }) =>
    isVolumeName(name) && (users.of(name).length === 0 || expected.some(({ volume }) => volume === name)) ? name : [],
  );
  const [own, asked] = await Promise.all([
    isAdmin ? inventoryOf(tools) : undefined,
    volumes.length === 0 ? [] : listInventory(connection, { volumes, compose: isAdmin }).catch(unlessDenied),
  ]);
  // The manager's engine answers under any leader.
  const nodes = [...site.hostnames].map(([nodeId, hostname]) =>
    nodeId === site.nodeId && own !== undefined
      ? create(NodeInventorySchema, { nodeId, hostname, volumes: own.volumes.map(engineVolumeOf) })
      : (asked?.find((node) => node.nodeId === nodeId) ??
        create(NodeInventorySchema, { nodeId, hostname, unanswered: asked ? '' : 'a manager is stock or older' })),
  );
  const holders = new VolumeHolders(nodes, new Map(bound.map(({ volume }) => [volume, homeIdOf(site)])));
  if (site.isPreview === true) {
    const isFirst = containersOfStack(project.name, site).length === 0;
    for (const name of isFirst ? volumes.filter((one) => holders.of(one).length > 0) : [])
      remarks.refuse('--preview', `a node has the volume ${name} already: choose another name for the preview`);
    return { holders, claims: new Map(), conflict: undefined };
  }
  const mayHaveRun = nodes.some((node) =>
    node.volumes.some(({ name, key }) => (project.volumes?.[key]?.name ?? name) !== name),
  );
  const usualName = mayHaveRun && site.adopted === undefined ? await compose.usualName() : project.name;
  const claims = volumesToClaim(project, site, { holders, usualName, isAdmin }, remarks);
  if (isAdmin) checkExpected(expected, site, holders, remarks);
  const nodeOf = (name: string) =>
    claims.get(name) ?? site.records.find(({ volume }) => volume === name && volumes.includes(name))?.nodeId;
  const rivals = nodes.flatMap(({ nodeId, hostname, containers }) => {
    const holding = containers.filter(
      ({ isRunning, service, mounts }) =>
        isRunning && swarmName(service) in project.services && mounts.some(({ source }) => nodeOf(source) === nodeId),
    );
    const names = nodeId === site.nodeId && own ? rivalsOf(project, own) : holding.map((one) => one.project);
    const isLeaving = (name: string): boolean => name === site.leaving?.[0]?.project;
    return names.flatMap((name) => (isLeaving(name) ? [] : { name, hostname }));
  });
  return { holders, claims, conflict: rivals[0] && conflictWith(rivals[0], site) };
}

function conflictWith({ name, hostname }: Record<'name' | 'hostname', string>, { inventory }: DeployTarget): string {
  const down = `run docker compose -p ${shellWord(name)} down there first; named volumes stay`;
  const remedy = inventory === undefined ? down : `add --adopt=${shellWord(name)} to take it over with all its data`;
  return `Compose still runs this project on ${hostname}: ${remedy}`;
}

/** An older manager refuses its users the calls that it does not know. */
function unlessDenied(error: unknown): undefined {
  if (!isSwarmError(error, Code.PERMISSION_DENIED)) throw error;
  return undefined;
}

async function inventoryOf({ engine, connection }: ProjectDeps): Promise<EngineInventory> {
  const get = <T>(path: string): Promise<T | undefined> =>
    engine.json<T>({ method: 'GET', path }, connection.signal).catch((error: unknown) => {
      // A manager may have no engine.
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
