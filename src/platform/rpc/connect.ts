import { connect as connectSocket, type Socket } from 'node:net';
import {
  checkServerIdentity,
  connect as connectTls,
  type ConnectionOptions,
  type PeerCertificate,
  type TLSSocket,
} from 'node:tls';

import { errorText, splitHostPort, type Clock, type SwarmError } from '../../base/index.js';
import { certificateError, dialError, type Credentials } from '../../rpc/index.js';
import { TLS_PROTOCOLS } from '../crypto/tls-protocols.js';
import { isVouchedFor } from './cross-signed.js';
import { certificateProblem, systemCause } from './system-error.js';

/** Timeout for a new connection, including TLS. */
const DIAL_TIMEOUT_MS = 10_000;

/** Idle time before the kernel sends a keep-alive probe. Source: Go's default. */
const TCP_KEEPALIVE_MS = 15_000;

/** Names in server certificates, besides the node id. Source: SwarmKit. */
const MANAGER_NAME = 'swarm-manager';
const CA_NAME = 'swarm-ca';

/** How to connect to one peer. */
export interface Target {
  /** The peer's address, for errors. */
  readonly addr: string;
  readonly scheme: 'https' | 'http';
  /** The `:authority` header of calls. */
  readonly authority: string;
  /** Opens a socket that is ready for HTTP/2. */
  connect(clock: Clock, signal: AbortSignal): Promise<Socket>;
}

/** A remote API over TLS. */
export function tlsTarget(addr: string, credentials: Credentials): Target {
  const authority = credentials.kind === 'root' ? CA_NAME : MANAGER_NAME;
  return {
    addr,
    scheme: 'https',
    authority: credentials.kind === 'unverified' ? addr : authority,
    connect: async (clock, signal) => {
      const { host, port } = splitHostPort(addr);
      const socket = connectTls({
        host: host === '' ? 'localhost' : host,
        port,
        ALPNProtocols: ['h2'],
        ...TLS_PROTOCOLS,
        // serverProblem checks the certificate after the handshake.
        rejectUnauthorized: false,
        ...tlsOptions(credentials),
      });
      socket.setNoDelay(true);
      socket.setKeepAlive(true, TCP_KEEPALIVE_MS);
      let isConnected = false;
      socket.once('connect', () => {
        isConnected = true;
      });
      await ready(socket, 'secureConnect', clock, signal, (cause) => {
        return isConnected
          ? dialError(`authentication handshake with ${addr} failed: ${cause}`)
          : dialError(`Error while dialing: dial tcp ${addr}: ${cause}`);
      });
      const problem = serverProblem(socket, credentials);
      if (problem !== undefined) {
        socket.destroy();
        throw certificateError(addr, certificateProblem(problem));
      }
      // Stock managers negotiate no protocol once they have renewed their certificate, but still speak HTTP/2.
      if (socket.alpnProtocol === 'h2' || socket.alpnProtocol === false) return socket;
      socket.destroy();
      throw dialError(`${addr} does not speak HTTP/2`);
    },
  };
}

/** The reason not to trust the server, or undefined. The connection is not used before this check. */
function serverProblem(socket: TLSSocket, credentials: Credentials): unknown {
  if (socket.authorized || credentials.kind === 'unverified') return undefined;
  const rootPem = credentials.kind === 'root' ? credentials.rootPem : credentials.identity.current().rootPem;
  if (!isVouchedFor(socket, rootPem, 'server')) return socket.authorizationError;
  // Node checks the name only if OpenSSL accepts the chain, so check it here.
  const refusal = serverIdentityProblem(credentials, socket.getPeerCertificate());
  return refusal === undefined ? undefined : ((refusal as NodeJS.ErrnoException).code ?? refusal.message);
}

function serverIdentityProblem(credentials: Credentials, certificate: PeerCertificate): Error | undefined {
  if (credentials.kind !== 'mutual') return checkServerIdentity(CA_NAME, certificate);
  const { clusterId } = credentials.identity.current().peer;
  return checkServerIdentity(MANAGER_NAME, certificate) ?? checkCluster(clusterId, certificate);
}

/** A local control socket. */
export function unixTarget(path: string): Target {
  return {
    addr: path,
    scheme: 'http',
    authority: 'localhost',
    connect: async (clock, signal) => {
      const socket = connectSocket({ path });
      await ready(socket, 'connect', clock, signal, (cause) =>
        dialError(`Error while dialing: dial unix ${path}: ${cause}`),
      );
      return socket;
    },
  };
}

/**
 * A control socket over TLS, as SwarmKit's managers use it. The file's permissions decide who may connect, so the
 * certificate is not verified.
 */
export function unixTlsTarget(path: string): Target {
  return {
    addr: path,
    scheme: 'https',
    authority: 'localhost',
    connect: async (clock, signal) => {
      const socket = connectTls({ path, ALPNProtocols: ['h2'], ...TLS_PROTOCOLS, rejectUnauthorized: false });
      await ready(socket, 'secureConnect', clock, signal, (cause) =>
        dialError(`Error while dialing: dial unix ${path}: ${cause}`),
      );
      return socket;
    },
  };
}

function tlsOptions(credentials: Credentials): ConnectionOptions {
  switch (credentials.kind) {
    case 'unverified':
      return {};
    case 'root':
      return { ca: credentials.rootPem, servername: CA_NAME };
    case 'mutual': {
      const identity = credentials.identity.current();
      return {
        cert: identity.certificatePem,
        key: identity.privateKeyPem,
        ca: identity.rootPem,
        servername: MANAGER_NAME,
        checkServerIdentity: (_name, certificate) => serverIdentityProblem(credentials, certificate),
      };
    }
  }
}

function checkCluster(clusterId: string, certificate: PeerCertificate): Error | undefined {
  const organization = [certificate.subject.O].flat()[0];
  if (organization === clusterId) return undefined;
  return new Error(`the server belongs to cluster ${JSON.stringify(organization ?? '')}, not to ${clusterId}`);
}

function ready(
  socket: Socket,
  event: 'connect' | 'secureConnect',
  clock: Clock,
  signal: AbortSignal,
  toError: (cause: string) => SwarmError,
): Promise<void> {
  const { promise, resolve, reject } = Promise.withResolvers<void>();
  const fail = (cause: string): void => reject(toError(cause));
  const onError = (error: Error): void => fail(systemCause(error));
  const onClose = (): void => fail('EOF');
  const onAbort = (): void => fail(errorText(signal.reason));
  const timer = clock.setTimer(DIAL_TIMEOUT_MS, () => fail('i/o timeout'));
  socket.once(event, () => resolve());
  socket.on('error', onError);
  socket.once('close', onClose);
  signal.addEventListener('abort', onAbort, { once: true });
  if (signal.aborted) onAbort();
  return promise
    .catch((error: unknown) => {
      socket.destroy();
      throw error;
    })
    .finally(() => {
      timer.cancel();
      socket.off('close', onClose);
      signal.removeEventListener('abort', onAbort);
    });
}
