import { dirname, resolve } from 'node:path';

import { makeDurableDirectory, type Logger } from '../../base/index.js';
import { HubServer, isLoopback } from '../../classic/discovery/index.js';
import { HttpServer, type ServerTls } from '../../platform/index.js';
import { FatalError } from './flags.js';
import { listenAddress } from './listen-address.js';
import { readTls } from './manage-options.js';
import type { SwarmWorld } from './world.js';

/** Flags of `swarm hub`. */
export interface HubFlags {
  readonly host: string;
  readonly state?: string;
  readonly tlscert?: string;
  readonly tlskey?: string;
}

/** Runs a token server until the signal aborts. */
export async function serveHub(flags: HubFlags, world: SwarmWorld, log: Logger): Promise<void> {
  const address = listenAddress(flags.host);
  const tls = await serverTls(flags, world);
  if (address.kind === 'tcp' && tls === undefined && !isLoopback(address.host)) {
    throw new FatalError(
      `--host ${flags.host}: other machines reach it, and tokens are secrets: add --tlscert and --tlskey, or listen on 127.0.0.1`,
    );
  }
  const stateFile = resolve(flags.state ?? `${world.environment['HOME'] ?? '.'}/.swarm/hub.json`);
  await makeDurableDirectory(world.disk, dirname(stateFile), 0o700);
  const hub = await HubServer.open(stateFile, { ...world, log });
  const server = await HttpServer.listen(address, hub, undefined, tls === undefined ? {} : { tls });
  const where =
    address.kind === 'tcp'
      ? `${address.host === '' ? 'THIS-HOST' : hostText(address.host)}:${server.port}`
      : flags.host;
  log.info({ proto: tls === undefined ? 'http' : 'https', addr: where, state: stateFile }, 'Listening for HTTP');
  log.info({}, `Create a cluster with: swarm create --hub ${where}/v1`);
  try {
    await hub.run(world.signal);
  } finally {
    await server.close();
  }
}

async function serverTls({ tlscert, tlskey }: HubFlags, world: SwarmWorld): Promise<ServerTls | undefined> {
  if (tlscert === undefined && tlskey === undefined) return undefined;
  if (tlscert === undefined || tlskey === undefined)
    throw new FatalError('--tlscert and --tlskey must be used together');
  const pair = await readTls({ tls: true, tlscert, tlskey }, world.disk);
  return pair && { cert: pair.cert, key: pair.key };
}

function hostText(host: string): string {
  return host.includes(':') ? `[${host}]` : host;
}
