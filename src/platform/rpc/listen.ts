import { chmodSync } from 'node:fs';
import {
  createSecureServer,
  createServer,
  type Http2SecureServer,
  type Http2Server,
  type SecureServerOptions,
} from 'node:http2';
import type { AddressInfo, ListenOptions as NetListenOptions, Server, Socket } from 'node:net';
import { constants as cryptoConstants } from 'node:crypto';
import { dirname } from 'node:path';
import type { TLSSocket } from 'node:tls';

import { Code, isUnspecifiedHost, joinHostPort, splitHostPort, SwarmError } from '../../base/index.js';
import {
  admit,
  type BoundService,
  type ListenOptions,
  type PeerIdentity,
  type RpcServer,
  type TlsIdentity,
  type TlsIdentitySource,
} from '../../rpc/index.js';
import { BACKLOG } from '../sockets/backlog.js';
import { makeDirectories } from '../storage/make-directory.js';
import { removeStaleSocket } from '../sockets/stale-socket.js';
import { TLS_PROTOCOLS } from '../crypto/tls-protocols.js';
import { isVouchedFor } from './cross-signed.js';
import { Http2RpcServer, type ServerDeps } from './server.js';
import { SERVER_OPTIONS } from './settings.js';
import { systemCause } from './system-error.js';

/** Only the owner may use the local socket, because its clients act as this node. */
const SOCKET_MODE = 0o600;

/** First byte of a TLS connection. HTTP/2 starts with a letter. */
const TLS_HANDSHAKE = 22;

const LOCAL_TLS = { ...TLS_PROTOCOLS, ALPNProtocols: ['h2'] } as const;

/**
 * Serves over TCP. Requests a client certificate but accepts clients without one, and checks the role for every call.
 */
export async function listenTls(addr: string, options: ListenOptions, deps: ServerDeps): Promise<RpcServer> {
  const server = secureServer(options);
  return servingRpc(await listenTcp(server, addr), server, options, deps);
}

/** The server of {@link listenTls}, which does not listen yet. */
export function secureServer({ tls: { identity } }: ListenOptions): Http2SecureServer {
  const server = createSecureServer({ ...SERVER_OPTIONS, ...serverTlsOptions(identity.current()) });
  server.prependListener('secureConnection', (socket: TLSSocket) => {
    assumeHttp2(socket);
    if (!socket.authorized && isVouchedFor(socket, identity.current().rootPem, 'client')) socket.authorized = true;
  });
  return server;
}

/** Returns the address that was bound. */
export async function listenTcp(server: Server, addr: string): Promise<string> {
  const { host, port } = splitHostPort(addr);
  // As in Go, 0.0.0.0 and :: mean both IP versions. Without a host, Node.js takes both, or IPv4 if there is no other.
  const isEverywhere = isUnspecifiedHost(host);
  await listening(server, isEverywhere ? { port } : { host, port }, { kind: 'tcp', address: addr });
  const bound = server.address() as AddressInfo;
  return joinHostPort(isEverywhere && host !== '' ? host : bound.address, bound.port);
}

/** Serves the calls on a server from {@link secureServer}, and renews its certificate. */
export function servingRpc(
  addr: string,
  server: Http2SecureServer,
  { services, tls: { identity, authorization } }: ListenOptions,
  deps: ServerDeps,
): RpcServer {
  const subscription = identity.subscribe(() => server.setSecureContext(serverTlsOptions(identity.current())));
  server.once('close', () => subscription[Symbol.dispose]());
  return new Http2RpcServer(
    addr,
    server,
    services,
    (method, caller, metadata) => admit(method, caller, metadata, authorization),
    deps,
  );
}

/**
 * Assumes HTTP/2 when no protocol was negotiated, as with stock nodes that have renewed their certificate. Source:
 * SwarmKit's mutable TLS credentials lose the list of protocols when they are replaced.
 */
function assumeHttp2(socket: TLSSocket): void {
  if (socket.alpnProtocol === false) socket.alpnProtocol = 'h2';
}

/** The identity of callers on a unix socket, and the certificate for those that use TLS. */
interface LocalIdentity {
  readonly self: () => PeerIdentity | undefined;
  readonly identity: TlsIdentitySource | undefined;
}

/** Serves on a unix socket without role checks, and creates its directory. Callers act as `self`, with or without TLS. */
export async function listenUnix(
  path: string,
  services: readonly BoundService[],
  { self, identity }: LocalIdentity,
  deps: ServerDeps,
): Promise<RpcServer> {
  await makeDirectories(dirname(path), 0o755).catch((error: unknown) => {
    const text = `listen unix ${path}: its directory cannot be created: ${systemCause(error)}`;
    throw new SwarmError(Code.FAILED_PRECONDITION, text, { cause: error });
  });
  if ((await removeStaleSocket(path)) === 'in use') {
    throw cannotBind({ kind: 'unix', address: path }, 'address already in use');
  }
  const server = createServer(SERVER_OPTIONS);
  if (identity !== undefined) acceptTls(server, identity);
  const bound = listening(server, { path }, { kind: 'unix', address: path });
  // The socket exists as soon as listen was called. No connection is accepted before its mode is set.
  try {
    chmodSync(path, SOCKET_MODE);
  } catch {
    // The socket does not exist, and the promise rejects with the reason.
  }
  await bound;
  return new Http2RpcServer(path, server, services, () => ({ peer: self(), remoteAddr: '' }), deps);
}

/** Accepts TLS connections on a plain server, recognized by their first byte. */
function acceptTls(plain: Http2Server, identity: TlsIdentitySource): void {
  const { certificatePem, privateKeyPem } = identity.current();
  const secure = createSecureServer({ ...SERVER_OPTIONS, ...LOCAL_TLS, cert: certificatePem, key: privateKeyPem });
  secure.on('session', (session) => plain.emit('session', session));
  secure.on('tlsClientError', (error) => plain.emit('tlsClientError', error));
  const accept = plain.listeners('connection');
  plain.removeAllListeners('connection');
  plain.on('connection', (socket: Socket) => {
    // The client may disconnect before it has sent anything.
    socket.on('error', () => socket.destroy());
    socket.once('readable', () => {
      const first = socket.read() as Buffer | null;
      if (first === null) return;
      socket.unshift(first);
      if (first[0] === TLS_HANDSHAKE) secure.emit('connection', socket);
      else for (const listener of accept) Reflect.apply(listener, plain, [socket]);
    });
  });
}

function serverTlsOptions(identity: TlsIdentity): SecureServerOptions {
  return {
    cert: identity.certificatePem,
    key: identity.privateKeyPem,
    ca: identity.rootPem,
    requestCert: true,
    rejectUnauthorized: false,
    ...TLS_PROTOCOLS,
    ALPNProtocols: ['h2'],
    // A resumed session would keep the old result for a certificate that the current roots no longer cover.
    secureOptions: cryptoConstants.SSL_OP_NO_TICKET,
  };
}

/** An address as the caller gave it. */
interface Endpoint {
  readonly kind: 'tcp' | 'unix';
  readonly address: string;
}

function listening(server: Server, where: NetListenOptions, endpoint: Endpoint): Promise<void> {
  return new Promise((resolve, reject) => {
    const onError = (error: Error): void => reject(cannotBind(endpoint, systemCause(error), error));
    server.once('error', onError);
    server.listen({ ...where, backlog: BACKLOG }, () => {
      server.off('error', onError);
      resolve();
    });
  });
}

function cannotBind({ kind, address }: Endpoint, why: string, cause?: Error): SwarmError {
  const options = { details: { listenAddress: address }, ...(cause === undefined ? {} : { cause }) };
  return new SwarmError(Code.FAILED_PRECONDITION, `listen ${kind} ${address}: bind: ${why}`, options);
}
