import { spawn } from 'node:child_process';
import { createSocket, type RemoteInfo, type Socket as DatagramSocket } from 'node:dgram';
import { once } from 'node:events';
import { closeSync } from 'node:fs';
import { createServer, type Server, type Socket } from 'node:net';

import { errorText } from '../../base/index.js';
import type { NativeSockets } from './native-sockets.js';
import { inNamespace, OWN_NODE, TOOL_ENVIRONMENT, type Namespace } from './tools.js';

/** Timeout for opening the sockets, in milliseconds. */
const TIMEOUT_MS = 20_000;

/** The sockets of a name server in a network. */
export interface NameSockets {
  /** Receives the queries of clients. */
  readonly questions: DatagramSocket;
  /** Receives the queries beyond a container's share, at {@link excessPort}. If it overflows, no others get lost. */
  readonly excess: DatagramSocket;
  /** Those of them that have arrived already. */
  readonly received: readonly (readonly [Buffer, RemoteInfo])[];
  readonly connections: Server;
  /** Connections that have arrived already. */
  readonly accepted: readonly Socket[];
  /** Sends queries to containers of the network. */
  readonly forwarder: DatagramSocket;
}

/** Opens the sockets in the namespace where it runs, and passes them to the parent process. */
const OPENER = `
const { createSocket } = require('node:dgram');
const { createServer } = require('node:net');
const [address, port, excessPort] = process.argv.slice(1);
process.channel.ref();
// A socket is closed before this process can read from it. The next is opened when it can be sent at once.
const give = async (name, handle) => {
  await new Promise((done) => process.send(name, handle, done));
  handle.close();
  await new Promise((done) => process.send('next', done));
};
const datagrams = (at) => new Promise((resolve, reject) => {
  const socket = createSocket({ type: 'udp4', reuseAddr: at !== 0 }).on('error', reject);
  socket.bind({ address, port: at, exclusive: true }, () => resolve(socket));
});
(async () => {
  await give('forwarder', await datagrams(0));
  const server = createServer();
  await new Promise((resolve, reject) => server.on('error', reject).listen({ host: address, port: Number(port), reusePort: true }, resolve));
  await give('connections', server);
  await give('excess', await datagrams(Number(excessPort)));
  await give('questions', await datagrams(Number(port)));
  process.exit();
})().catch((error) => { console.error(error.message); process.exit(1); });
`;

export function excessPort(port: number): number {
  return port + 1;
}

/** The ports are shared, so that a successor can listen before this process ends. Without `native`, it takes a process. */
export async function openNameSockets(
  native: NativeSockets | undefined,
  namespace: Namespace,
  address: string,
  port: number,
): Promise<NameSockets> {
  if (native === undefined) return openByProcess(namespace, address, port);
  const opened: number[] = [];
  const open = (type: 'udp' | 'tcp', at: number): { readonly fd: number } => {
    const fd = native.bind(namespace, type, address, at);
    opened.push(fd);
    return { fd };
  };
  try {
    const forwarder = open('udp', 0);
    const server = open('tcp', port);
    const excess = open('udp', excessPort(port));
    const questions = open('udp', port);
    return {
      forwarder: createSocket('udp4').bind(forwarder),
      connections: createServer().listen(server),
      excess: createSocket('udp4').bind(excess),
      questions: createSocket('udp4').bind(questions),
      received: [],
      accepted: [],
    };
  } catch (error) {
    for (const fd of opened) closeSync(fd);
    throw new Error(`no name server at ${address}: ${errorText(error)}`, { cause: error });
  }
}

function openByProcess(namespace: Namespace, address: string, port: number): Promise<NameSockets> {
  const ports = [port, excessPort(port)].map(String);
  const [program = '', ...args] = inNamespace(namespace, [OWN_NODE, '-e', OPENER, address, ...ports]);
  return new Promise((resolve, reject) => {
    const child = spawn(program, args, {
      env: TOOL_ENVIRONMENT,
      stdio: ['ignore', 'ignore', 'pipe', 'ipc'],
      timeout: TIMEOUT_MS,
    });
    const given: Record<string, unknown> = {};
    const accepted: Socket[] = [];
    const keep = (socket: Socket): void => void accepted.push(socket.on('error', () => undefined));
    const received: [Buffer, RemoteInfo][] = [];
    const hold = (message: Buffer, from: RemoteInfo): void => void received.push([message, from]);
    let errors = '';
    child.stderr?.setEncoding('utf8').on('data', (text: string) => (errors += text));
    child.on('error', reject);
    child.on('message', (name, handle) => {
      given[name as string] = handle;
      if (name === 'connections') (handle as Server).on('connection', keep);
      if (name === 'excess') (handle as DatagramSocket).on('message', hold);
      // It comes last, so that no datagram arrives before somebody listens.
      if (name !== 'questions') return;
      const sockets = { ...given, accepted, received } as unknown as NameSockets;
      sockets.connections.off('connection', keep);
      sockets.excess.off('message', hold);
      resolve(sockets);
    });
    const ended = [once(child, 'disconnect'), once(child, 'close')];
    // All sent sockets arrive before the channel closes.
    Promise.all(ended).then(() => {
      if ('questions' in given) return;
      for (const socket of accepted) socket.destroy();
      for (const handle of Object.values(given)) (handle as Server | undefined)?.close();
      const reason = errors.trim() || `ended with ${child.signalCode ?? `exit code ${child.exitCode}`}`;
      reject(new Error(`no name server at ${address}: ${reason}`));
    }, reject);
  });
}
