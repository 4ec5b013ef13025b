import { once } from 'node:events';
import { createServer, type AddressInfo, type Socket } from 'node:net';
import { pipeline } from 'node:stream/promises';

import { aborted, canceled, errorText, LinkedController, refusal } from '../../base/index.js';
import { outputData, type Tunnel } from '../../rpc/index.js';

const LOOPBACK = '127.0.0.1';

export interface ForwardDeps {
  readonly connect: (signal: AbortSignal) => Promise<Tunnel>;
  readonly onListening: (address: string) => Promise<void>;
  readonly onFailure: (error: unknown) => Promise<void>;
}

/** Gives each connection to a local port a tunnel, until the signal aborts. Port 0 means any free port. */
export async function forwardPort(port: number, deps: ForwardDeps, signal: AbortSignal): Promise<void> {
  using life = new LinkedController(signal);
  const open = new Set<Promise<unknown>>();
  const server = createServer({ allowHalfOpen: true, noDelay: true }, (socket) => {
    const relaying: Promise<unknown> = relay(socket, deps, life.signal).finally(() => open.delete(relaying));
    open.add(relaying);
  });
  await once(server.listen(port, LOOPBACK), 'listening').catch((error: unknown) => {
    const remedy = 'choose another local port with LOCAL_PORT:PORT, or any free one with :PORT';
    throw refusal(`cannot listen on port ${port} (${errorText(error)}): ${remedy}`);
  });
  try {
    await deps.onListening(`${LOOPBACK}:${(server.address() as AddressInfo).port}`);
    await aborted(life.signal);
  } finally {
    server.close();
    life.abort(canceled('the forwarding'));
    await Promise.all(open);
  }
}

async function relay(socket: Socket, { connect, onFailure }: ForwardDeps, signal: AbortSignal): Promise<void> {
  using life = new LinkedController(signal);
  socket.on('error', (error) => life.abort(error));
  try {
    using tunnel = await connect(life.signal);
    // A client that has ended its input still reads the answer.
    tunnel.feed(socket.iterator({ destroyOnReturn: false }));
    await pipeline(outputData(tunnel), socket, { end: false, signal: life.signal });
    socket.destroySoon();
  } catch (error) {
    socket.destroy();
    if (!life.signal.aborted) await onFailure(error);
  }
}
