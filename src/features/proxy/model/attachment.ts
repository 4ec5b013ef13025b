import {
  create,
  nameOf,
  NetworkAttachmentConfigSchema,
  serviceNetworks,
  type Network,
  type ProxySettings,
  type ServiceSpec,
  type Task,
} from '../../../api/index.js';
import { isProxyTask } from '../../../specs/labels.js';
import type { ReadTransaction } from '../../../store/index.js';
import { hasHostLabel } from './labels.js';
import { PROXY_NAME, storedSettings } from './records.js';

/**
 * Attaches a service to the proxy's network if it has a host label, and detaches it otherwise. The service gets no
 * alias on that network. Otherwise one stack's `api` could answer requests for another stack's `api`.
 */
export function withProxyNetwork(tx: ReadTransaction, spec: ServiceSpec): ServiceSpec {
  const settings = storedSettings(tx);
  if (settings === undefined || spec.task === undefined || isProxyTask(spec.task)) return spec;
  const given = serviceNetworks(spec);
  const otherNetworks = given.filter(({ target }) => !isProxyNetwork(settings, target));
  const joins = hasHostLabel(spec) && tx.get('network', settings.networkId) !== undefined;
  if (!joins && otherNetworks.length === given.length) return spec;
  const added = joins ? [create(NetworkAttachmentConfigSchema, { target: settings.networkId })] : [];
  return { ...spec, networks: [], task: { ...spec.task, networks: [...otherNetworks, ...added] } };
}

/**
 * Whether {@link withProxyNetwork} has attached the task to this network. Only the task is consulted, because nodes do
 * not know the proxy's settings. The network's name alone is not enough, since a user's network may have that name too.
 */
export function isAddedNetwork({ spec, serviceAnnotations: annotations }: Task, network: Network): boolean {
  const isLast = spec?.networks.at(-1)?.target === network.id;
  return isLast && hasHostLabel({ annotations }) && hasProxyName(network);
}

/** Whether the network is named `swarm-proxy`, or like one of its replacements, such as `swarm-proxy-2`. */
export function hasProxyName(network: Network): boolean {
  return nameOf(network).replace(/-\d+$/, '') === PROXY_NAME;
}

/** Whether this is the proxy's current network or a former one. */
export function isProxyNetwork(settings: ProxySettings | undefined, id: string): boolean {
  return settings !== undefined && (id === settings.networkId || settings.formerNetworkIds.includes(id));
}
