import {
  containerLabelsOf,
  needsIngress,
  PortConfig_Protocol,
  PortConfig_PublishMode,
  wrongLabel,
  type PortConfig,
  type ServiceSpec,
  type TaskSpec,
} from '../../../api/index.js';
import { cached } from '../../../base/index.js';
import { IPV6_LABEL } from './labels.js';

/**
 * Nodes relay IPv6 clients into the routing mesh from this subnet. It is reserved (RFC 1112) and not private, so no
 * list of trusted networks has it by default.
 */
export const RELAYED_SUBNET = '240.0.0.0/8';

/** `proxy-protocol`: each connection begins with a header that has the client's address. */
export type Ipv6Relay = 'plain' | 'proxy-protocol';

/** How nodes relay IPv6 clients to this port of the routing mesh. Undefined if they do not. */
export function ipv6RelayOf(spec: TaskSpec | undefined, port: PortConfig): Ipv6Relay | undefined {
  const value = containerLabelsOf(spec)[IPV6_LABEL];
  if (spec === undefined || value === undefined || !canBeRelayed(port)) return undefined;
  if (value === 'proxy-protocol') return port.protocol === PortConfig_Protocol.TCP ? value : 'plain';
  return value === 'true' || listedPorts(spec).has(entryOf(port)) ? 'plain' : undefined;
}

const listedPorts = cached((spec: TaskSpec) => new Set(entriesOf(containerLabelsOf(spec)[IPV6_LABEL] ?? '')));

/** The address for the task's ports in host mode. Undefined for all addresses, of IPv4 and IPv6. */
export function hostPortAddressOf(spec: TaskSpec | undefined): string | undefined {
  return containerLabelsOf(spec)[IPV6_LABEL] === 'false' ? '0.0.0.0' : undefined;
}

export function checkIpv6(value: string, spec: ServiceSpec): void {
  if (value === 'false') return;
  if (!needsIngress(spec)) {
    const remedy = 'add one under "ports" (--publish), or remove the label; ports in host mode have IPv6 anyway';
    throw wrongLabel(IPV6_LABEL, value, `the service has no port in the routing mesh: ${remedy}`, '');
  }
  if (value === 'true' || value === 'proxy-protocol') return;
  const entries = entriesOf(value);
  const published = (spec.endpoint?.ports ?? []).filter(canBeRelayed).map(entryOf);
  if (entries.length > 0 && new Set(entries).isSubsetOf(new Set(published))) return;
  const problem = "must be true, false, proxy-protocol, or a list of the service's published TCP and UDP ports";
  throw wrongLabel(IPV6_LABEL, value, problem, published.filter((entry) => !entry.startsWith('0/')).join() || 'true');
}

function canBeRelayed({ publishMode, protocol }: PortConfig): boolean {
  return publishMode === PortConfig_PublishMode.INGRESS && protocol !== PortConfig_Protocol.SCTP;
}

function entryOf({ publishedPort, protocol }: PortConfig): string {
  return `${publishedPort}/${PortConfig_Protocol[protocol].toLowerCase()}`;
}

function entriesOf(list: string): readonly string[] {
  return (list.match(/[^\s,]+/g) ?? []).map((entry) => (entry.includes('/') ? entry : `${entry}/tcp`));
}
