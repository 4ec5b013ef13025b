import { once } from 'node:events';
import { Socket } from 'node:net';

import { errorText, invalid, refusal } from '../../../base/index.js';
import { RawStream, type ContainerInspect } from '../../../platform/docker-client/index.js';
import { NativeSockets } from '../../../platform/network/native-sockets.js';
import { checkProcess } from './kill-exec.js';

const PORT_MAX = 65_535;

let sockets: NativeSockets | undefined;

/** Connects to a TCP port from inside the container's network namespace, as a command in the container would. */
export async function connectToPort(
  container: ContainerInspect,
  port: number,
  signal: AbortSignal,
): Promise<RawStream> {
  if (port < 1 || port > PORT_MAX) throw invalid(`port: must be from 1 to ${PORT_MAX}`);
  await checkProcess(container.State.Pid, container.Id);
  // Some servers listen only at the address of their host name.
  const own = Object.values(container.NetworkSettings?.Networks ?? {}).flatMap(({ IPAddress }) => IPAddress || []);
  for (const host of ['127.0.0.1', ...own]) {
    const socket = socketIn(`/proc/${container.State.Pid}/ns/net`);
    try {
      await once(socket.connect({ host, port }), 'connect', { signal });
      return new RawStream(socket.setNoDelay());
    } catch (error) {
      socket.destroy();
      signal.throwIfAborted();
      if ((error as NodeJS.ErrnoException).code !== 'ECONNREFUSED') throw refusal(errorText(error));
    }
  }
  throw refusal(`nothing listens on TCP port ${port} in the container: name the port that its program uses`);
}

function socketIn(namespace: string): Socket {
  sockets ??= NativeSockets.load();
  if (sockets === undefined) {
    throw refusal("the node's swarmd lacks its optional library Koffi: install it from the .deb or the tarball");
  }
  try {
    // Node.js would read from the descriptor at once, which fails before it is connected.
    const options = { fd: sockets.bind(namespace, 'tcp', '0.0.0.0', 0), manualStart: true };
    return new Socket(options);
  } catch (error) {
    throw refusal(`the node's swarmd cannot enter the container's network (${errorText(error)}): run it as root`);
  }
}
