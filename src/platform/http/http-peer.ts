import type { Socket } from 'node:net';
import { TLSSocket } from 'node:tls';

import { cached, offAbort, onAbort } from '../../base/index.js';
import type { HttpPeer } from '../../engine-api/index.js';

/** The client of a connection. */
export const peerOn = cached((socket: Socket): HttpPeer => {
  return { address: plainAddress(socket.remoteAddress), ...proofOn(socket), closeWith: closer(socket) };
});

/** Without the IPv6 form of an IPv4 address, and without a zone. */
export function plainAddress(address = ''): string {
  return address.replace(/^::ffff:(?=\d+\.)|%.*$/, '');
}

function proofOn(socket: Socket): Pick<HttpPeer, 'certificate' | 'isExpired'> {
  if (!(socket instanceof TLSSocket)) return {};
  const certificate = socket.authorized ? socket.getPeerX509Certificate() : undefined;
  if (certificate === undefined) return { isExpired: String(socket.authorizationError) === 'CERT_HAS_EXPIRED' };
  return {
    certificate: { name: /^CN=(.*)$/m.exec(certificate.subject)?.[1] ?? '', fingerprint: certificate.fingerprint256 },
  };
}

function closer(socket: Socket): HttpPeer['closeWith'] {
  let followed: AbortSignal | undefined;
  const close = (): void => void socket.destroy();
  return (signal) => {
    if (signal === followed || socket.destroyed) return;
    followed = signal;
    onAbort(signal, close);
    socket.once('close', () => offAbort(signal, close));
  };
}
