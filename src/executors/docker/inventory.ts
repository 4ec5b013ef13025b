import {
  create,
  NETWORK_COPY_LABEL,
  NodeInventorySchema,
  type InventoryQuery,
  type NodeInventory,
} from '../../api/index.js';
import {
  composeContainerOf,
  containerNameOf,
  engineVolumeOf,
  holdersOf,
  localNetworkOf,
  networkNamesOf,
  type ContainerEntry,
  type NetworkEntry,
  type VolumeEntry,
} from '../../features/inventory/model/index.js';
import { listeningSockets } from '../../platform/sockets/listening-sockets.js';
import type { Engine } from './engine/engine.js';
import { registryDigest } from './images/image-puller.js';

export async function engineInventory(
  engine: Engine,
  { ports, volumes: names, compose, image, registryAuth }: InventoryQuery,
  signal: AbortSignal,
): Promise<NodeInventory> {
  const list = <T>(path: string, query = {}): Promise<T> => engine.call<T>({ method: 'GET', path, query }, signal);
  const [sockets, containers, volumes, networks] = await Promise.all([
    engine.sharedFiles ? listeningSockets(ports, signal) : [],
    compose || ports.length > 0 ? list<ContainerEntry[]>('/containers/json', { all: true }) : [],
    compose || names.length > 0 ? list<{ readonly Volumes: VolumeEntry[] | null }>('/volumes') : undefined,
    compose ? list<NetworkEntry[]>('/networks') : [],
  ]);
  const attachedTo = (name: string): string[] =>
    containers.filter((entry) => networkNamesOf(entry).includes(name)).map(containerNameOf);
  return create(NodeInventorySchema, {
    imageDigest: image && (await registryDigest(engine, image, registryAuth, signal)),
    holders: holdersOf(ports, sockets, containers),
    volumes: (volumes?.Volumes ?? [])
      .map(engineVolumeOf)
      .filter(({ name, project }) => names.includes(name) || (compose && project !== '')),
    containers: compose ? containers.flatMap((entry) => composeContainerOf(entry) ?? []) : [],
    networks: networks
      .filter(({ Labels }) => Labels?.[NETWORK_COPY_LABEL] === undefined)
      .map((entry) => ({ ...localNetworkOf(entry), containers: attachedTo(entry.Name) })),
  });
}
