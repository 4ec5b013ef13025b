import {
  isPredefinedNetwork,
  isUnlabelledCopy,
  NETWORK_COPY_LABEL,
  NETWORK_NAME_LABEL,
  OVERLAY_DRIVER,
  type Control,
  type Network,
} from '../../api/index.js';
import type { CallOptions, RpcClient } from '../../rpc/index.js';
import { ApiError, type HttpRequest } from '../http/index.js';
import { managerCall, type RouteContext } from './context.js';

/** A network of the machine's engine, with the fields needed here. */
export interface MachineNetwork {
  readonly Id: string;
  readonly Name: string;
  readonly Created: string;
  readonly Driver?: string;
  readonly Scope?: string;
  readonly ConfigOnly?: boolean;
  readonly ConfigFrom?: { readonly Network?: string };
  readonly Labels: Readonly<Record<string, string>> | null;
}

/** A network, and whether the cluster or the machine has it. */
export type FoundNetwork =
  | {
      readonly keeper: 'cluster';
      readonly network: Network;
      /** The engine's copy of the network for containers of this node. */
      readonly copies: readonly MachineNetwork[];
    }
  | { readonly keeper: 'machine'; readonly network: MachineNetwork };

export interface KnownNetworks {
  /** Undefined if the cluster cannot be asked: on workers, and without a quorum. */
  readonly cluster: readonly Network[] | undefined;
  /** The cluster's networks. If the cluster cannot be asked: those that this node takes part in. */
  readonly swarm: readonly Network[];
  /** The machine's own networks, without copies of the cluster's. */
  readonly machine: readonly MachineNetwork[];
  readonly copies: readonly MachineNetwork[];
  /** Copies whose swarm network is unknown here, because the cluster cannot be asked. */
  readonly strays: readonly MachineNetwork[];
  /** Why the networks of the cluster or the machine are missing; undefined if both answered. */
  readonly failure: unknown;
}

/**
 * Networks of the cluster (on managers) and of this machine. Throws only if neither answers. `query` goes to the
 * engine.
 */
export async function knownNetworks(
  context: RouteContext,
  request: HttpRequest,
  query = new URLSearchParams(),
): Promise<KnownNetworks> {
  const [cluster, machine] = await Promise.allSettled([
    clusterNetworks(context, request),
    context.machine?.json<readonly MachineNetwork[]>(
      { method: 'GET', path: '/networks', query, version: request.version, isMerged: true },
      request.signal,
    ),
  ]);
  const [failed] = [cluster, machine].filter(({ status }) => status === 'rejected') as PromiseRejectedResult[];
  const ofCluster = cluster.status === 'fulfilled' ? cluster.value : undefined;
  const ofMachine = machine.status === 'fulfilled' ? machine.value : undefined;
  if (failed !== undefined && ofCluster === undefined && ofMachine === undefined) throw failed.reason;
  const swarm = ofCluster ?? context.joinedNetworks().map(({ network }) => network);
  // The engine keeps its copy for a while after the cluster has removed the network.
  const isCopy = (one: MachineNetwork): boolean =>
    one.Labels?.[NETWORK_COPY_LABEL] !== undefined || swarm.some((network) => isUnlabelledCopy(one, network));
  const copies = ofMachine?.filter(isCopy) ?? [];
  return {
    cluster: ofCluster,
    swarm,
    machine: ofMachine?.filter((network) => !isCopy(network)) ?? [],
    copies,
    strays:
      ofCluster === undefined ? copies.filter((copy) => !swarm.some((one) => isCopyOf(copy, one))).map(asSwarms) : [],
    failure: failed?.reason,
  };
}

/** Shows a copy as the swarm network that it stands for. */
function asSwarms(copy: MachineNetwork): MachineNetwork {
  const { [NETWORK_COPY_LABEL]: Id = copy.Id, [NETWORK_NAME_LABEL]: Name, ...Labels } = copy.Labels ?? {};
  if (Name === undefined) return copy;
  return { ...copy, Id, Name, Labels, Driver: OVERLAY_DRIVER, Scope: 'swarm' };
}

function isCopyOf(copy: MachineNetwork, network: Network): boolean {
  return copy.Labels?.[NETWORK_COPY_LABEL] === network.id || isUnlabelledCopy(copy, network);
}

/**
 * Undefined on workers. Predefined networks such as `host` are included only if there is no engine, or if the client
 * asks for swarm networks: it needs `host` for a service.
 */
async function clusterNetworks(context: RouteContext, request: HttpRequest): Promise<readonly Network[] | undefined> {
  if (!context.node.status().isManager) return undefined;
  const { control, options } = managerCall(context, request);
  const { networks } = await control.listNetworks({}, options);
  const isForServices = request.query.get('scope') === 'swarm';
  if (context.machine === undefined || isForServices) return networks;
  return networks.filter((network) => !isPredefinedNetwork(network));
}

/** Finds the network that a request names, in the cluster or on this machine. */
export async function findAnyNetwork(
  context: RouteContext,
  request: HttpRequest,
  given: string,
): Promise<FoundNetwork | undefined> {
  const { swarm, machine, copies, strays, failure } = await knownNetworks(context, request);
  const copy = copies.find(({ Id }) => Id === given);
  if (copy !== undefined) {
    const network = swarm.find((one) => isCopyOf(copy, one));
    return network === undefined
      ? { keeper: 'machine', network: copy }
      : { keeper: 'cluster', network, copies: [copy] };
  }
  const scope = request.query.get('scope') ?? '';
  const found = pick<FoundNetwork>(given, [
    ...(scope === 'swarm' ? [] : [...machine, ...strays]).map((network) => ({
      id: network.Id,
      name: network.Name,
      value: { keeper: 'machine' as const, network },
    })),
    ...(scope === 'local' ? [] : swarm).map((network) => ({
      ...namesOf(network),
      value: {
        keeper: 'cluster' as const,
        network,
        copies: copies.filter((one) => isCopyOf(one, network)),
      },
    })),
  ]);
  if (found === undefined && failure !== undefined) throw failure;
  return found;
}

/** Finds cluster networks by id, name or unique prefix. Asks the cluster once. */
export async function networkFinder(
  control: RpcClient<typeof Control>,
  options: CallOptions,
): Promise<(given: string) => Network | undefined> {
  const { networks } = await control.listNetworks({}, options);
  const candidates = networks.map((network) => ({ ...namesOf(network), value: network }));
  return (given) => pick(given, candidates);
}

interface Candidate<T> {
  readonly id: string;
  readonly name: string;
  readonly value: T;
}

function namesOf({ id, spec }: Network): { readonly id: string; readonly name: string } {
  return { id, name: spec?.annotations?.name ?? '' };
}

function pick<T>(given: string, candidates: readonly Candidate<T>[]): T | undefined {
  const exact = candidates.find(({ id }) => id === given);
  if (exact !== undefined) return exact.value;
  const named = candidates.filter(({ name }) => name === given);
  const [found, by] =
    named.length > 0
      ? ([named, 'name'] as const)
      : ([candidates.filter(({ id }) => id.startsWith(given)), 'ID prefix'] as const);
  if (found.length > 1) {
    throw new ApiError(
      'invalid-parameter',
      `${found.length} matches found based on ${by}: network ${given} is ambiguous`,
    );
  }
  return found[0]?.value;
}
