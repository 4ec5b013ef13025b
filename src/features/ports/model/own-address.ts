import { containerLabelsOf, wrongLabel, type Network, type ServiceSpec, type TaskSpec } from '../../../api/index.js';
import { parseIp, parseSubnet, subnetContains } from '../../../base/index.js';
import { ADDRESS_LABEL, LISTEN_LABEL, RESERVED_LABEL } from './labels.js';

/** The value of the label that leaves the choice of the addresses to the swarm. */
export const ANY_ADDRESS = 'keep';

/**
 * Whether the task has its service's addresses itself, in the place of a load balancer. Its replacement gets the same
 * ones, and it is reachable before it is healthy.
 */
export function keepsAddress(spec: TaskSpec | undefined): boolean {
  return containerLabelsOf(spec)[ADDRESS_LABEL] !== undefined;
}

/** The addresses that the label names. Each counts in the network whose subnet has it. */
export function fixedAddressesOf(spec: TaskSpec | undefined): readonly string[] {
  return entriesOf(containerLabelsOf(spec)[ADDRESS_LABEL]).filter(isIpv4);
}

export function reservedAddressesOf({ spec }: Network): readonly string[] {
  return entriesOf(spec?.annotations?.labels[RESERVED_LABEL]).filter(isIpv4);
}

export function isInSubnet(address: string, subnet: string): boolean {
  const parsed = parseIp(address);
  const range = parseSubnet(subnet);
  return parsed !== undefined && range !== undefined && subnetContains(range, parsed);
}

/** Whether published TCP ports forward to the address that the container's hostname stands for. */
export function listensOnHostname(spec: TaskSpec | undefined): boolean {
  return containerLabelsOf(spec)[LISTEN_LABEL] === 'hostname';
}

export function checkAddress(value: string, { mode }: ServiceSpec): void {
  const wrong = (problem: string, example = ''): Error => wrongLabel(ADDRESS_LABEL, value, problem, example);
  const entries = entriesOf(value);
  if (value !== ANY_ADDRESS && (entries.length === 0 || !entries.every(isIpv4))) {
    throw wrong(`must be ${ANY_ADDRESS}, or a list of IPv4 addresses`, '10.5.0.10');
  }
  if (mode.case === 'global' || mode.case === 'globalJob') {
    throw wrong('an address belongs to one task, and a global service has one on each node: remove the label');
  }
  const tasks = mode.case === 'replicated' ? mode.value.replicas : (mode.value?.totalCompletions ?? 1n);
  if (value !== ANY_ADDRESS && tasks > 1n) {
    throw wrong(`a fixed address (ipv4_address) belongs to one task, and the service has ${tasks}: remove it first`);
  }
}

export function checkListen(value: string): void {
  if (value !== 'hostname') throw wrongLabel(LISTEN_LABEL, value, 'the only value is hostname', 'hostname');
}

function entriesOf(list = ''): readonly string[] {
  return list.match(/[^\s,]+/g) ?? [];
}

function isIpv4(text: string): boolean {
  return parseIp(text)?.version === 4 && !text.includes(':');
}
