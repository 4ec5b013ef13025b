import { SWARM_ID_LABEL, type ContainerConfig, type Engine } from '../../model/index.js';
import { readPlacement, type PlacementRequest } from '../../placement/index.js';
import { ORIGIN_LABEL, type Origin } from '../rescheduling/origin.js';
import type { CreateBody } from '../types.js';
import { readNetworks, type WantedNetwork } from './wanted-networks.js';

/** What a create request asks for. */
export interface ContainerOrder {
  readonly request: PlacementRequest;
  readonly networks: readonly WantedNetwork[];
  readonly swarmId: string;
  readonly networkingConfig: CreateBody['NetworkingConfig'];
}

/**
 * Parses the body of a create request.
 * @param swarmId used if the container has none, or a copied one.
 * @param origin what the container replaces, if anything.
 * @throws SwarmError if its placement rules are invalid.
 */
export function readOrder(
  name: string,
  { HostConfig: givenHost, NetworkingConfig: givenNetworks, ...config }: CreateBody,
  swarmId: string,
  origin: Origin | undefined,
  engines: readonly Engine[],
): ContainerOrder {
  const views = engines.map(({ view }) => view);
  const { networks, hostConfig, networkingConfig } = readNetworks(givenHost ?? {}, givenNetworks, views);
  const { [ORIGIN_LABEL]: _, ...labels } = (config as ContainerConfig).Labels ?? {};
  const request = readPlacement(name, { ...config, Labels: labels }, hostConfig);
  const ownLabels = {
    ...request.config.Labels,
    [SWARM_ID_LABEL]: swarmId,
    ...(origin === undefined ? {} : { [ORIGIN_LABEL]: JSON.stringify(origin) }),
  };
  return {
    request: { ...request, config: { ...request.config, Labels: ownLabels } },
    networks,
    swarmId,
    networkingConfig,
  };
}
