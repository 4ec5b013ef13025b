import { chmod, chown } from 'node:fs/promises';
import { createServer, type RequestListener, type Server, type ServerOptions } from 'node:http';
import { createServer as createTlsServer } from 'node:https';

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
  /** Certificate and key for TLS, which is only useful with TCP. */
  readonly tls?: ServerTls;
}

/** The server's certificate and key, in PEM. */
export interface ServerTls {
  readonly cert: string;
  readonly key: string;
  /** CA certificates. Clients must present a certificate signed by one of them. Absent: every client is served. */
  readonly ca?: string;
}

/** Creates an HTTPS server with these certificates, or a plain HTTP server without them. */
export function createHttpServer(
  options: ServerOptions,
  tls: ServerTls | undefined,
  onRequest: RequestListener,
): Server {
  if (tls === undefined) return createServer(options, onRequest);
  const isDemanding = tls.ca !== undefined;
  const access = { ...tls, requestCert: isDemanding, rejectUnauthorized: isDemanding, minVersion: 'TLSv1.2' } as const;
  // Plain servers do this by default: a client may close its half and still wait for the answer.
  return createTlsServer({ ...options, ...access, allowHalfOpen: true }, onRequest);
}

/** Sets the permissions of a socket file: for its owner and, unless it is private, for the group. */
export async function openSocket(path: string, { group, isPrivate = false }: HttpAccess): Promise<void> {
  if (group !== undefined) await chown(path, -1, group);
  await chmod(path, isPrivate ? PRIVATE_SOCKET_MODE : SOCKET_MODE);
}
