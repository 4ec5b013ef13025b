import { chmod, chown } from 'node:fs/promises';
import { createServer, type RequestListener, type Server, type ServerOptions } from 'node:http';
import { createServer as createTlsServer, type ServerOptions as TlsServerOptions } from 'node:https';
import type { Socket } from 'node:net';

import { invalid, isLoopbackHost, joinHostPort, type SwarmError } from '../../base/index.js';
import { TLS_PROTOCOLS } from '../crypto/tls-protocols.js';
import { peerOn, plainAddress } from './http-peer.js';

/** A client without a valid certificate gets this long to learn why it is refused. */
const STRANGER_MS = 30_000;

/** Access for the owner and the group. Source: Docker. */
const SOCKET_MODE = 0o660;
const PRIVATE_SOCKET_MODE = 0o600;

/** Access rules of an API server. */
export interface HttpAccess {
  /** Lets requests upgrade their connection, and take any time. Default: only if there is a gateway. */
  readonly hasSessions?: boolean;
  /** Id of the group that may use a unix socket, besides its owner. Default: the group of this process. */
  readonly group?: number;
  /** Whether only the owner may use a unix socket. */
  readonly isPrivate?: boolean;
  /** Refuses a TCP address that other machines can reach, unless clients need a certificate there. */
  readonly refusesOpenPort?: boolean;
  /** Certificate and key for TLS, which is only useful with TCP. */
  readonly tls?: ServerTls | TlsByAddress;
}

/** The server's certificate and key, in PEM. */
export interface ServerTls {
  readonly cert: string;
  readonly key: string;
  /** CA certificates. Clients must present a certificate signed by one of them. Absent: every client is served. */
  readonly ca?: string;
}

/**
 * Chooses the certificates for a connection to this address of the machine; undefined closes it. Clients without a
 * valid certificate reach the handler, which must refuse them.
 */
export type TlsByAddress = (localAddress: string) => Promise<ServerTls | undefined>;

/**
 * Why the server must not serve at the address to which it is bound. That address is judged, and not the written one,
 * because a host name or an inherited socket may stand for any.
 */
export function openPortRefusal(server: Server, { refusesOpenPort, tls }: HttpAccess): SwarmError | undefined {
  const bound = server.address();
  const checksClients = typeof tls === 'function' || tls?.ca !== undefined;
  if (refusesOpenPort !== true || checksClients || bound === null || typeof bound === 'string') return undefined;
  if (isLoopbackHost(plainAddress(bound.address))) return undefined;
  return invalid(
    `whoever reaches ${joinHostPort(bound.address, bound.port)} would be root on all machines: listen on unix:// or ` +
      '127.0.0.1, or add --tlsverify. If only trusted machines can reach the port, add --unauthenticated',
  );
}

/** Creates an HTTPS server with these certificates, or a plain HTTP server without them. */
export function createHttpServer(options: ServerOptions, tls: HttpAccess['tls'], onRequest: RequestListener): Server {
  if (tls === undefined) return createServer(options, onRequest);
  if (typeof tls === 'function') return createChoosingServer(options, tls, onRequest);
  const isDemanding = tls.ca !== undefined;
  const access = { ...tls, requestCert: isDemanding, rejectUnauthorized: isDemanding, ...TLS_PROTOCOLS };
  return createSecureServer({ ...options, ...access }, onRequest);
}

/**
 * As on a plain server, a client may close its half and still wait for the answer. That begins after the handshake, or
 * a client that leaves during it would keep its socket open for two minutes.
 */
function createSecureServer(options: TlsServerOptions, onRequest: RequestListener) {
  return createTlsServer(options, onRequest).on('secureConnection', (socket) => (socket.allowHalfOpen = true));
}

/** Node's own callback for this needs a server name, which clients do not send when they dial an address. */
function createChoosingServer(options: ServerOptions, choose: TlsByAddress, onRequest: RequestListener): Server {
  const access = { requestCert: true, rejectUnauthorized: false };
  const server = createSecureServer({ ...options, ...access }, onRequest);
  const handshakes = server.listeners('connection');
  let present: ServerTls | undefined;
  const secure = async (socket: Socket): Promise<void> => {
    socket.on('error', () => socket.destroy());
    const tls = await choose(plainAddress(socket.localAddress));
    if (tls === undefined || !socket.readable) return void socket.destroy();
    if (tls !== present) server.setSecureContext({ ...tls, ...TLS_PROTOCOLS });
    present = tls;
    for (const handshake of handshakes) handshake.call(server, socket);
  };
  server.removeAllListeners('connection');
  server.on('connection', (socket: Socket) => void secure(socket).catch(() => socket.destroy()));
  server.on('secureConnection', (socket) => {
    if (peerOn(socket).certificate === undefined) setTimeout(() => socket.destroy(), STRANGER_MS).unref();
  });
  return server;
}

/** Sets the permissions of a socket file: for its owner and, unless it is private, for the group. */
export async function openSocket(path: string, { group, isPrivate = false }: HttpAccess): Promise<void> {
  if (group !== undefined) await chown(path, -1, group);
  await chmod(path, isPrivate ? PRIVATE_SOCKET_MODE : SOCKET_MODE);
}
