import type { AuthorizationView } from './authorization.js';
import type { BoundService, PeerIdentity, RpcChannel } from './rpc.js';

/** The TLS certificate, key and trusted roots of a node, all in PEM. */
export interface TlsIdentity {
  /** Leaf certificate, followed by intermediates during a root rotation. */
  readonly certificatePem: string;
  /** PKCS#8, not encrypted: kept in memory only. */
  readonly privateKeyPem: string;
  /** Bundle of trusted roots. */
  readonly rootPem: string;
  readonly peer: PeerIdentity;
}

/** The current identity. It changes with every renewal, while connections stay open. */
export interface TlsIdentitySource {
  current(): TlsIdentity;
  /** Calls back after every change until disposed. */
  subscribe(listener: () => void): Disposable;
}

/** How a caller authenticates, and what it requires of the server. */
export type Credentials =
  /** TLS without any verification or client certificate: only to fetch the root, which is checked by its digest. */
  | { readonly kind: 'unverified' }
  /** Verifies the server against `rootPem` and the name `swarm-ca`; presents no certificate. */
  | { readonly kind: 'root'; readonly rootPem: string }
  /** Mutual TLS; the server must be `swarm-manager` of the same cluster. */
  | { readonly kind: 'mutual'; readonly identity: TlsIdentitySource };

export interface RpcServer {
  /** The actual address (`host:port` or the socket's path). */
  readonly addr: string;
  /**
   * Ends the current connections, so that every caller reconnects and is checked against the current roots. An accepted
   * certificate is never checked again on the same connection.
   */
  closeConnections(): void;
  /** Refuses new calls, ends the running ones with Unavailable, closes; bounded in time. */
  close(): Promise<void>;
}

export interface ListenOptions {
  readonly services: readonly BoundService[];
  /** For the remote API: server certificate, client verification, roles. */
  readonly tls: { readonly identity: TlsIdentitySource; readonly authorization: AuthorizationView };
}

/** The only access to other machines: HTTP/2 and TLS in `platform`, in memory in `sim`. */
export interface RpcNetwork {
  /** A channel that connects on first use. `addr` is `host:port`. */
  dial(addr: string, credentials: Credentials): RpcChannel;
  /** A channel to a local control socket. */
  dialSocket(path: string): RpcChannel;
  /** Serves over TCP with mutual TLS and the role check; FailedPrecondition when the address is taken. */
  listen(addr: string, options: ListenOptions): Promise<RpcServer>;
  /**
   * Serves on a unix socket (mode 0600), with or without TLS. Callers act as `self`. Callers that want TLS, such as
   * SwarmKit's swarmctl, get `identity`, but do not verify it.
   */
  listenSocket(
    path: string,
    services: readonly BoundService[],
    self: () => PeerIdentity | undefined,
    identity?: TlsIdentitySource,
  ): Promise<RpcServer>;
}
