import { once } from 'node:events';
import { createServer, isIP } from 'node:net';

import {
  errorText,
  isLoopbackHost,
  isUnspecifiedHost,
  joinHostPort,
  randomInt,
  refusal,
  splitHostPort,
  type Random,
} from '../base/index.js';
import type { NodeOptions } from './types.js';

/**
 * The ports from which a node picks its own. A worker listens only after its promotion, and a manager again after each
 * restart. Meanwhile the kernel could give a port above these to any outgoing connection.
 */
const PORTS = { first: 20_000, count: 12_000 };

const PORT_TRIES_MAX = 20;

export interface Addresses {
  readonly listenAddr: string;
  /** Empty if the node has to find it out. */
  readonly advertiseAddr: string;
}

/** The addresses that the options ask for. @param usualPort takes the place of port 0. */
export async function addressesOf(
  options: NodeOptions,
  usualPort: (host: string) => Promise<number>,
): Promise<Addresses> {
  const { listen = `${defaultHost(options)}:0`, advertise } = options;
  const { host, port: given } = splitHostPort(listen);
  const port = given || (await usualPort(host));
  const listenAddr = joinHostPort(host, port);
  if (advertise === undefined) return { listenAddr, advertiseAddr: isUnspecifiedHost(host) ? '' : listenAddr };
  const advertised = isIP(advertise) === 0 ? splitHostPort(advertise) : { host: advertise, port };
  return { listenAddr, advertiseAddr: joinHostPort(advertised.host, advertised.port || port) };
}

/** A program opens no port to the network, unless its options involve other machines. */
function defaultHost({ join, advertise }: NodeOptions): string {
  const joinsHere = join === undefined || isLoopbackHost(splitHostPort(join.address).host);
  return joinsHere && advertise === undefined ? '127.0.0.1' : '0.0.0.0';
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
