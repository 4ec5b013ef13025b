import type { EngineView, HostConfig } from '../../model/index.js';
import type { CreateBody } from '../types.js';

/** Network modes that every engine supports. */
export const EVERYWHERE: ReadonlySet<string> = new Set(['', 'default', 'bridge', 'host', 'none', 'nat']);

/** A network that a container joins, and the engine given with it, as in `n1/backend`. */
export interface WantedNetwork {
  readonly name: string;
  readonly engine: string | undefined;
}

/** The networks of a container, and its configuration without the engine names in front of network names. */
export interface RequestedNetworks {
  readonly networks: readonly WantedNetwork[];
  readonly hostConfig: HostConfig;
  readonly networkingConfig: CreateBody['NetworkingConfig'];
}

export function readNetworks(
  hostConfig: HostConfig,
  networkingConfig: CreateBody['NetworkingConfig'],
  engines: readonly EngineView[],
): RequestedNetworks {
  const names = new Set(engines.flatMap(({ name, id }) => [name, id]).filter((name) => name !== ''));
  const read = (text: string): WantedNetwork => {
    const cut = text.indexOf('/');
    const engine = text.slice(0, Math.max(cut, 0));
    return names.has(engine) ? { engine, name: text.slice(cut + 1) } : { engine: undefined, name: text };
  };
  const mode = read(hostConfig.NetworkMode ?? '');
  const endpoints = Object.entries(networkingConfig?.EndpointsConfig ?? {}).map(
    ([name, settings]) => ({ network: read(name), settings }) as const,
  );
  const all = [mode, ...endpoints.map(({ network }) => network)];
  return {
    networks: all.filter(({ name }) => !EVERYWHERE.has(name) && !name.startsWith('container:')),
    hostConfig: mode.engine === undefined ? hostConfig : { ...hostConfig, NetworkMode: mode.name },
    networkingConfig: networkingConfig && {
      ...networkingConfig,
      EndpointsConfig: Object.fromEntries(endpoints.map(({ network, settings }) => [network.name, settings])),
    },
  };
}

/**
 * Whether the container can join the network on this engine. If an engine was given, only that one fits, and it reports
 * a missing network itself.
 */
export function hasNetwork(view: EngineView, { name, engine }: WantedNetwork): boolean {
  if (engine !== undefined) return engine === view.name || engine === view.id;
  return view.networks.some(({ Name, Id }) => Name === name || Id === name || Id.slice(0, 12) === name);
}
