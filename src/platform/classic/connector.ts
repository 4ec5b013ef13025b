import { isIP, connect, type Socket } from 'node:net';
import { connect as connectTls } from 'node:tls';

import { orAborted } from '../../base/index.js';
import type { ByteStream, ClientTls, Connector, Dial, HttpService } from '../../classic/discovery/index.js';
import { HttpServers } from './http-servers.js';

/** Opens real connections to stores and hubs. */
export class NodeConnector implements Connector {
  http(
    urls: readonly string[],
    options: { readonly tls?: ClientTls; readonly headers?: Readonly<Record<string, string>> },
  ): HttpService {
    return new HttpServers(urls, options);
  }

  dial(tls: ClientTls | undefined): Dial {
    return async (server, signal) => {
      const socket = openSocket(server, tls);
      try {
        await orAborted(opened(socket, tls === undefined ? 'connect' : 'secureConnect'), signal);
      } catch (error) {
        socket.destroy();
        throw error;
      }
      return streamOf(socket);
    };
  }
}

function openSocket(server: string, tls: ClientTls | undefined): Socket {
  const colon = server.lastIndexOf(':');
  const host = server.slice(0, colon).replace(/^\[|\]$/g, '');
  const port = Number(server.slice(colon + 1));
  if (tls === undefined) return connect({ host, port, noDelay: true });
  return connectTls({ ...tls, host, port, minVersion: 'TLSv1.2', ...(isIP(host) === 0 ? { servername: host } : {}) });
}

function opened(socket: Socket, event: 'connect' | 'secureConnect'): Promise<void> {
  return new Promise((resolve, reject) => {
    socket.once(event, resolve);
    socket.on('error', reject);
    socket.once('close', () => reject(new Error('the connection was closed')));
  });
}

function streamOf(socket: Socket): ByteStream {
  return {
    write: (bytes) => void socket.write(bytes),
    received: socket,
    close: () => void socket.destroy(),
  };
}
