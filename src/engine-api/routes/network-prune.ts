import { isIngressNetwork, isPredefinedNetwork, msFromTimestamp, type Network } from '../../api/index.js';
import { Code, isSwarmError } from '../../base/index.js';
import { ApiError, Filters, jsonResponse, type HttpRequest, type HttpResponse } from '../http/index.js';
import { managerCall, type RouteContext } from './context.js';
import { hasPrunedLabels, OWN_NAMES } from './network-filter.js';
import { knownNetworks, type MachineNetwork } from './network-lookup.js';
import { pruneUntilMs } from './prune-until.js';

/** Bridge that connects containers in swarm networks to the outside. The containers are not listed as part of it. */
const GATEWAY_BRIDGE = 'docker_gwbridge';

/** Removes unused networks, except the ingress network and the engine's copies of cluster networks. */
export async function pruneNetworks(context: RouteContext, request: HttpRequest): Promise<HttpResponse> {
  const filters = Filters.parse(request.query, ['label', 'label!', 'until']);
  const untilMs = pruneUntilMs(filters.get('until'), context.clock.nowMs());
  const { cluster, machine } = await knownNetworks(context, request);
  const removed: string[] = [];
  const tryAll = async <T>(
    networks: readonly T[],
    prunable: (network: T) => Prunable,
    remove: (network: T) => Promise<unknown>,
  ) => {
    for (const network of networks) {
      const { name, isKept, labels, createdMs } = prunable(network);
      if (isKept || !hasPrunedLabels(filters, labels) || (untilMs !== undefined && createdMs > untilMs)) continue;
      if (await isRemoved(remove(network))) removed.push(name);
    }
  };
  await tryAll(machine, machinePrunable, async ({ Id }) =>
    context.machine?.json({ method: 'DELETE', path: `/networks/${Id}` }, request.signal),
  );
  await tryAll(cluster ?? [], clusterPrunable, async ({ id }) => {
    const { control, options } = managerCall(context, request);
    return control.removeNetwork({ networkId: id }, options);
  });
  return jsonResponse(200, { NetworksDeleted: removed.length === 0 ? null : removed });
}

interface Prunable {
  readonly name: string;
  readonly isKept: boolean;
  readonly labels: Readonly<Record<string, string>>;
  readonly createdMs: number;
}

function clusterPrunable(network: Network): Prunable {
  const { name = '', labels = {} } = network.spec?.annotations ?? {};
  const isKept = isIngressNetwork(network) || isPredefinedNetwork(network);
  return { name, isKept, labels, createdMs: msFromTimestamp(network.meta?.createdAt) };
}

function machinePrunable({ Name: name, ConfigOnly, Labels, Created }: MachineNetwork): Prunable {
  const isKept = OWN_NAMES.has(name) || name === GATEWAY_BRIDGE || ConfigOnly === true;
  return { name, isKept, labels: Labels ?? {}, createdMs: Date.parse(Created) };
}

/** False if the network is in use, or is already gone. */
async function isRemoved(removal: Promise<unknown>): Promise<boolean> {
  try {
    await removal;
    return true;
  } catch (error) {
    const isOfMachine = error instanceof ApiError && (error.kind === 'forbidden' || error.kind === 'not-found');
    if (isOfMachine || isSwarmError(error, Code.FAILED_PRECONDITION) || isSwarmError(error, Code.NOT_FOUND))
      return false;
    throw error;
  }
}
