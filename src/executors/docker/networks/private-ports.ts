import { networkInterfaces } from 'node:os';

import type { Task } from '../../../api/index.js';
import { Code, parseIp, parseSubnet, sameIp, subnetContains, SwarmError } from '../../../base/index.js';
import { PUBLISH_LABEL, privatePortsOf, type PrivatePort } from '../../../features/ports/model/index.js';

/**
 * The task's private ports, each with an address of this machine. Throws FailedPrecondition if one is missing.
 * @param ownAddresses undefined if the engine is on another machine. That engine then checks the addresses.
 */
export function boundPrivatePorts(
  task: Task,
  ownAddresses: (() => readonly string[]) | undefined,
): readonly PrivatePort[] {
  const ports = privatePortsOf(task.spec);
  if (ports.length === 0) return ports;
  const own = ownAddresses?.();
  const bound = ports.flatMap((port) => resolve(port.address, own).map((address) => ({ ...port, address })));
  return [...new Map(bound.map((port) => [JSON.stringify(port), port])).values()];
}

export function machineAddresses(): readonly string[] {
  return Object.values(networkInterfaces()).flatMap((all = []) => all.map(({ address }) => address));
}

function resolve(wanted: string, own: readonly string[] | undefined): readonly string[] {
  const single = parseIp(wanted);
  const subnet = parseSubnet(wanted);
  // Every address of 127.0.0.0/8 is local, although only one is listed.
  if (single !== undefined && (own === undefined || wanted.startsWith('127.'))) return [wanted];
  if (own === undefined) throw refusal(`the engine is on another machine: name its address instead of ${wanted}`);
  const found = own.filter((text) => {
    const address = parseIp(text);
    return address && (subnet === undefined ? single && sameIp(single, address) : subnetContains(subnet, address));
  });
  if (found.length > 0) return found;
  const missing = `this node has no address ${subnet === undefined ? '' : 'in '}${wanted}`;
  throw refusal(`${missing}: bring its interface up, correct the label, or add a constraint for nodes that have it`);
}

function refusal(problem: string): SwarmError {
  return new SwarmError(Code.FAILED_PRECONDITION, `label ${PUBLISH_LABEL}: ${problem}`);
}
