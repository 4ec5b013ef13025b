import { clientOn, type ClientDeps } from '../client/client-on.js';
import type { Client } from '../client/types.js';
import { CryptoRandom } from '../platform/index.js';
import type { RpcChannel } from '../rpc/index.js';

/** The client of an embedded node. Most programs deploy no stacks, so the large code for that is loaded on demand. */
export function ownClient(channel: RpcChannel, deps: Omit<ClientDeps, 'random' | 'loadStackCalls'>): Client {
  const loadStackCalls = async () => (await import('../client/stack-calls.js')).StackCalls;
  return clientOn(channel, { ...deps, random: new CryptoRandom(), loadStackCalls });
}
