import { lookup } from 'node:dns/promises';
import { once } from 'node:events';
import { createServer, isIP } from 'node:net';

import {
  Code,
  errorText,
  isLoopbackHost,
  isUnspecifiedHost,
  joinHostPort,
  randomInt,
  refusal,
  splitHostPort,
  SwarmError,
  type HostPort,
  type Random,
} from '../base/index.js';
import { interfaceWith } from '../engine-api/cluster/addresses.js';
import { runningInterfaces } from '../platform/index.js';
import type { NodeOptions } from './types.js';

/**
 * The ports from which a node picks its own. A worker listens only after its promotion, and a manager again after each
 * restart. Meanwhile the kernel could give a port above these to any outgoing connection.
 */
const PORTS = { first: 20_000, count: 12_000 };

const PORT_TRIES_MAX = 20;

export interface Addresses {
  readonly listenAddr: string;
  /** `IP:port`. Empty if the node has to find it out. */
  readonly advertiseAddr: string;
  /** `name:port`, if other nodes are to dial that. It stays right when the machine gets another IP address. */
  readonly advertiseName: string | undefined;
  /** The IP address behind that name, or empty. It decides whether a new swarm encrypts. */
  readonly dataPathAddr: string;
}

/** The addresses that the options ask for. @param usualPort takes the place of port 0. */
export async function addressesOf(
  options: Pick<NodeOptions, 'listen' | 'advertise' | 'join' | 'executor' | 'peers'>,
  usualPort: (host: string) => Promise<number>,
): Promise<Addresses> {
  const { listen, advertise, executor } = options;
  const advertised = advertise === undefined ? undefined : await resolved(advertise);
  const { host, port: given } =
    listen === undefined ? { host: defaultHost(options, advertised), port: advertised?.port } : splitHostPort(listen);
  const port = given || (await usualPort(host));
  const listenAddr = joinHostPort(host, port);
  const unnamed = { listenAddr, advertiseName: undefined, dataPathAddr: '' };
  if (advertised === undefined) return { ...unnamed, advertiseAddr: isUnspecifiedHost(host) ? '' : listenAddr };
  const advertiseAddr = joinHostPort(advertised.ip, advertised.port || port);
  // The networks between containers know only IP addresses.
  if (advertised.host === advertised.ip || executor === 'docker') return { ...unnamed, advertiseAddr };
  const advertiseName = joinHostPort(advertised.host, advertised.port || port);
  return { listenAddr, advertiseAddr, advertiseName, dataPathAddr: advertised.ip };
}

/** The same as the state file holds them. */
export function savedAddresses({ listenAddr, advertiseAddr, advertiseName, dataPathAddr }: Addresses) {
  return { listenAddr, advertiseAddr: advertiseName ?? advertiseAddr, dataPathAddr };
}

interface Resolved extends HostPort {
  readonly ip: string;
}

/** @param address a host, with or without a port. @throws SwarmError Unavailable if the name has no address. */
export async function resolved(address: string): Promise<Resolved> {
  const hasPort = isIP(address) === 0 && address.includes(':');
  const { host, port } = hasPort ? splitHostPort(address) : { host: address, port: 0 };
  try {
    return { host, port, ip: (await lookup(host, { order: 'ipv4first' })).address };
  } catch (error) {
    throw new SwarmError(Code.UNAVAILABLE, `cannot find the address of ${host}: ${errorText(error)}`, { cause: error });
  }
}

export function isOfThisMachine(ip: string): boolean {
  return isLoopbackHost(ip) || interfaceWith(ip, runningInterfaces()) !== undefined;
}

/** A program opens no port to the network unless its options involve other machines, and then only where they say. */
function defaultHost({ join, peers = [] }: Pick<NodeOptions, 'join' | 'peers'>, advertised?: Resolved): string {
  if (advertised === undefined) {
    return join === undefined || isLoopbackHost(splitHostPort(join.address).host) ? '127.0.0.1' : '0.0.0.0';
  }
  const { host, ip } = advertised;
  // Debian gives a machine's own name a loopback address, which is not the one at which others reach it.
  const hasOnlyLocalPeers = peers.length > 0 && peers.every((peer) => splitHostPort(peer).host === host);
  const isMisleading = isLoopbackHost(ip) && !isLoopbackHost(host) && !hasOnlyLocalPeers;
  return isOfThisMachine(ip) && !isMisleading ? ip : '0.0.0.0';
}

export async function freePort(host: string, random: Random): Promise<number> {
  for (let tries = 1; ; tries++) {
    const port = PORTS.first + randomInt(random, PORTS.count);
    const server = createServer().listen({ host, port });
    try {
      await once(server, 'listening');
      await once(server.close(), 'close');
      return port;
    } catch (error) {
      const isTaken = (error as NodeJS.ErrnoException).code === 'EADDRINUSE';
      if (!isTaken || tries === PORT_TRIES_MAX) throw refusal(`listen: cannot listen on ${host}: ${errorText(error)}`);
    }
  }
}
