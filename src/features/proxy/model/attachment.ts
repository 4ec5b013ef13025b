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
 * Puts a service into the proxy's network if it has a host label, and takes it out otherwise. It gets no alias there,
 * or one stack's `api` could answer for another's.
 */
export function withProxyNetwork(tx: ReadTransaction, spec: ServiceSpec): ServiceSpec {
  const settings = storedSettings(tx);
  if (settings === undefined || spec.task === undefined || isProxyTask(spec.task)) return spec;
  const given = serviceNetworks(spec);
  const own = given.filter(({ target }) => !isProxyNetwork(settings, target));
  const joins = hasHostLabel(spec) && tx.get('network', settings.networkId) !== undefined;
  if (!joins && own.length === given.length) return spec;
  const added = joins ? [create(NetworkAttachmentConfigSchema, { target: settings.networkId })] : [];
  return { ...spec, networks: [], task: { ...spec.task, networks: [...own, ...added] } };
}

/** Whether `withProxyNetwork` has added this network. Nodes lack the settings, and a user's network may have that name. */
export function isAddedNetwork({ spec, serviceAnnotations: annotations }: Task, network: Network): boolean {
  const isLast = spec?.networks.at(-1)?.target === network.id;
  return isLast && hasHostLabel({ annotations }) && hasProxyName(network);
}

export function hasProxyName(network: Network): boolean {
  return nameOf(network).replace(/-\d+$/, '') === PROXY_NAME;
}

export function isProxyNetwork(settings: ProxySettings | undefined, id: string): boolean {
  return settings !== undefined && (id === settings.networkId || settings.formerNetworkIds.includes(id));
}
