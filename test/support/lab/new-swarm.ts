import { freePort } from './free-port.js';
import type { Lab } from './lab.js';
import type { Swarmd } from './swarmd.js';

/** A swarm with one of our managers. */
export interface Swarm {
  readonly manager: Swarmd;
  /** Address of the remote API. */
  readonly addr: string;
  /** Join token for workers. */
  readonly token: string;
}

/** Starts a manager and creates a swarm, on a free port of the loopback interface. */
export async function startSwarm(lab: Lab, name: string): Promise<Swarm> {
  const manager = lab.swarmd(name);
  await manager.start();
  const addr = `127.0.0.1:${await freePort()}`;
  await manager.engine.json('POST', '/swarm/init', { body: { ListenAddr: addr, AdvertiseAddr: addr, Spec: {} } });
  const { JoinTokens } = await manager.engine.json<{ JoinTokens: { Worker: string } }>('GET', '/swarm');
  return { manager, addr, token: JoinTokens.Worker };
}
