import type { RpcNetwork, TlsIdentitySource } from './network.js';
import type { RpcChannel } from './rpc.js';

export interface DialDeps {
  readonly network: Pick<RpcNetwork, 'dial'>;
  readonly identity: TlsIdentitySource;
}

/** A channel to a manager for a few calls. Declare it with `using`, which closes it at the end of the block. */
export function dialManager({ network, identity }: DialDeps, addr: string): RpcChannel & Disposable {
  return disposable(network.dial(addr, { kind: 'mutual', identity }));
}

export function disposable(channel: RpcChannel): RpcChannel & Disposable {
  return Object.assign(channel, { [Symbol.dispose]: () => channel.close() });
}
