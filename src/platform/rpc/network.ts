import type { Clock, Logger } from '../../base/index.js';
import { WireChannel, type RpcChannel, type RpcNetwork } from '../../rpc/index.js';
import { tlsTarget, unixTarget, unixTlsTarget, type Target } from './connect.js';
import { Http2Opener } from './http2-opener.js';
import { listenTls, listenUnix } from './listen.js';

/** The real network: gRPC over HTTP/2, with TLS between machines. */
export function createRpcNetwork(deps: { readonly clock: Clock; readonly log: Logger }): RpcNetwork {
  return {
    dial: (addr, credentials) => new WireChannel(new Http2Opener(tlsTarget(addr, credentials), deps), deps),
    dialSocket: (path) => new WireChannel(new Http2Opener(unixTarget(path), deps), deps),
    listen: (addr, options) => listenTls(addr, options, deps),
    listenSocket: (path, services, self, identity) => listenUnix(path, services, { self, identity }, deps),
  };
}

/** A channel to the control socket of any manager, including stock ones. Uses TLS, but does not verify the server. */
export function dialControlSocket(path: string, deps: { readonly clock: Clock }): RpcChannel {
  return dialTarget(unixTlsTarget(path), deps);
}

export function dialTarget(target: Target, deps: { readonly clock: Clock }): RpcChannel {
  return new WireChannel(new Http2Opener(target, deps), deps);
}
