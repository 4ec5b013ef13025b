import { spawn } from 'node:child_process';
import { createSocket, type Socket } from 'node:dgram';

import type { OpenTunnelSocket } from '../../overlay/index.js';
import { namespacePath } from './namespaces.js';
import type { NativeSockets } from './native-sockets.js';
import { inNamespace, OWN_NODE, TOOL_ENVIRONMENT } from './tools.js';

const TIMEOUT_MS = 20_000;

/** Opens a socket in the namespace where it runs, and passes it to the parent process. */
const OPENER = `
const [address, port] = process.argv.slice(1);
const socket = require('node:dgram').createSocket({ type: 'udp4', reuseAddr: true });
socket.on('error', (error) => process.send(error.message, () => process.exit()));
socket.bind({ address, port: Number(port), exclusive: true }, () => process.send('', socket, () => process.exit()));
`;

/** Without `native`, each socket takes a process. */
export function tunnelSockets(native: NativeSockets | undefined): OpenTunnelSocket {
  return async ({ key, address, port }, onDatagram) => {
    const namespace = namespacePath(key);
    const socket =
      native === undefined
        ? await socketFrom(inNamespace(namespace, [OWN_NODE, '-e', OPENER, address, `${port}`]))
        : createSocket('udp4').bind({ fd: native.bind(namespace, 'udp', address, port) });
    socket.on('error', () => undefined).on('message', onDatagram);
    return { send: (to, datagram) => socket.send(datagram, port, to), close: () => void socket.close() };
  };
}

/** Waits for the end of the opener, which could take datagrams until then. */
function socketFrom([program = '', ...args]: readonly string[]): Promise<Socket> {
  return new Promise((resolve, reject) => {
    const stdio = ['ignore', 'ignore', 'ignore', 'ipc'] as const;
    const child = spawn(program, args, { env: TOOL_ENVIRONMENT, stdio: [...stdio], timeout: TIMEOUT_MS });
    let reason = 'its process has ended';
    let socket: unknown;
    child.on('error', reject);
    child.on('message', (text, handle) => ([reason, socket] = [text as string, handle]));
    child.on('disconnect', () => {
      if (socket === undefined) reject(new Error(`cannot open a socket for probes: ${reason}`));
      else resolve(socket as Socket);
    });
  });
}
