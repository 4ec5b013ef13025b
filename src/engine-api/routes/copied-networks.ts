import { ENDPOINT_OPTIONS, NETWORK_COPY_LABEL, NETWORK_NAME_LABEL, type Task } from '../../api/index.js';
import { Filters } from '../http/index.js';
import type { MachineEngine } from './machine-engine.js';
import type { MachineNetwork } from './network-lookup.js';

/** The network settings of a container. */
export interface NetworkedContainer {
  readonly HostConfig?: { readonly NetworkMode?: string } | null;
  readonly NetworkSettings?: { readonly Networks?: Readonly<Record<string, Endpoint | null>> | null } | null;
}

interface Endpoint {
  readonly NetworkID?: string;
  readonly DriverOpts?: Readonly<Record<string, string>> | null;
}

export interface MachineEvent {
  readonly Actor?: { readonly ID?: string; readonly Attributes?: Readonly<Record<string, string>> };
}

/** A swarm network and the engine's copy of it. */
interface CopiedNetwork {
  readonly id: string;
  readonly name: string;
  readonly engineId: string;
  readonly engineName: string;
}

/**
 * The engine's copies of swarm networks. Translates the engine's ids and names to the swarm's in responses, and back in
 * queries.
 */
export class CopiedNetworks {
  constructor(private readonly networks: readonly CopiedNetwork[]) {}

  static async of(machine: MachineEngine, signal: AbortSignal): Promise<CopiedNetworks> {
    const query = new URLSearchParams({ filters: JSON.stringify({ label: [NETWORK_COPY_LABEL] }) });
    const call = { method: 'GET', path: '/networks', query } as const;
    const copies = (await machine.json<readonly MachineNetwork[] | null>(call, signal)) ?? [];
    return new CopiedNetworks(
      copies.flatMap(({ Id: engineId, Name: engineName, Labels }) => {
        const id = Labels?.[NETWORK_COPY_LABEL];
        return id === undefined ? [] : [{ id, name: Labels?.[NETWORK_NAME_LABEL] ?? engineName, engineId, engineName }];
      }),
    );
  }

  /** The copies that a task's container is in, on any node. Each endpoint names its network in an option. */
  static ofTask(task: Task, { NetworkSettings }: NetworkedContainer): CopiedNetworks {
    return new CopiedNetworks(
      Object.entries(NetworkSettings?.Networks ?? {}).flatMap(([engineName, endpoint]) => {
        const id = endpoint?.DriverOpts?.[ENDPOINT_OPTIONS.network];
        const name = task.networks.find(({ network }) => network?.id === id)?.network?.spec?.annotations?.name;
        if (id === undefined || name === undefined) return [];
        return [{ id, name, engineId: endpoint?.NetworkID ?? '', engineName }];
      }),
    );
  }

  /** Translates a container as the engine lists or inspects it. */
  container<T extends NetworkedContainer>(container: T): T {
    const { HostConfig, NetworkSettings } = container;
    const mode = this.#byName(HostConfig?.NetworkMode ?? '');
    const endpoints = Object.entries(NetworkSettings?.Networks ?? {}).map(([name, endpoint]) => {
      const network = this.#byName(name);
      return network === undefined
        ? [name, endpoint]
        : [network.name, { ...withoutOwnOptions(endpoint), NetworkID: network.id }];
    });
    return {
      ...container,
      ...(mode === undefined ? {} : { HostConfig: { ...HostConfig, NetworkMode: mode.name } }),
      ...(NetworkSettings?.Networks
        ? { NetworkSettings: { ...NetworkSettings, Networks: Object.fromEntries(endpoints) } }
        : {}),
    };
  }

  /** Translates a line of the engine's events; undefined if it is about another network. */
  event(line: string): string | undefined {
    const event = JSON.parse(line) as MachineEvent;
    const network = this.networks.find(({ engineId }) => engineId === event.Actor?.ID);
    if (network === undefined) return undefined;
    const { id, name } = network;
    const Attributes = { ...event.Actor?.Attributes, name, type: 'overlay' };
    // Replace only this part of the text: the event's time has more digits than a number can hold.
    const actor = `"Actor":${JSON.stringify({ ID: id, Attributes })}`;
    return line.replace(/"Actor":\{"ID":"[^"]*","Attributes":\{[^}]*\}\}/, () => actor);
  }

  /** Translates the network filter of a query to the engine's names. */
  query(given: URLSearchParams): URLSearchParams {
    const names = Filters.parse(given).get('network');
    const translated = names.flatMap((name) => [name, ...this.#matching(name)]);
    return Filters.replace(given, 'network', translated);
  }

  #byName(engineName: string): CopiedNetwork | undefined {
    return this.networks.find((network) => network.engineName === engineName);
  }

  #matching(given: string): readonly string[] {
    return this.networks
      .filter(({ id, name }) => name === given || (given !== '' && id.startsWith(given)))
      .map(({ engineId }) => engineId);
  }
}

function withoutOwnOptions(endpoint: Endpoint | null): Endpoint | null {
  if (!endpoint?.DriverOpts) return endpoint;
  const own: readonly string[] = Object.values(ENDPOINT_OPTIONS);
  const given = Object.entries(endpoint.DriverOpts).filter(([key]) => !own.includes(key));
  return { ...endpoint, DriverOpts: given.length === 0 ? null : Object.fromEntries(given) };
}

/** The engine's events, with the swarm's ids and names for its networks. */
export async function* eventsOfMachine(
  machine: MachineEngine,
  lines: AsyncIterable<string>,
  signal: AbortSignal,
): AsyncIterable<string> {
  let networks = await CopiedNetworks.of(machine, signal);
  for await (const line of lines) {
    if (!line.includes('"Type":"network"')) {
      yield line;
      continue;
    }
    let told = networks.event(line);
    if (told === undefined) {
      // The network is new, or belongs to the machine itself.
      const now = await CopiedNetworks.of(machine, signal);
      told = now.event(line);
      if (told !== undefined) networks = now;
    }
    yield told ?? line;
  }
}
