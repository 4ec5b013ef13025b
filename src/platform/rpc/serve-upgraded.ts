import { performServerHandshake } from 'node:http2';
import { duplexPair } from 'node:stream';
import { pipeline } from 'node:stream/promises';

import { offAbort, onAbort } from '../../base/index.js';
import { ServiceTable, type BoundService, type CallEnvironment, type PeerIdentity } from '../../rpc/index.js';
import { beginServerCall } from './server-call.js';
import type { ServerDeps } from './server.js';
import { CONNECTION_WINDOW_BYTES, SERVER_OPTIONS } from './settings.js';

/**
 * Serves gRPC to one client whom another protocol has admitted, and yields the bytes for it. Its calls act as `peer`.
 * They end with the input, and when `signal` aborts.
 */
export async function* serveUpgraded(
  input: AsyncIterable<Uint8Array>,
  offer: { readonly services: readonly BoundService[]; readonly peer: PeerIdentity; readonly signal: AbortSignal },
  deps: ServerDeps,
): AsyncGenerator<Uint8Array, void, undefined> {
  const { services, peer, signal } = offer;
  if (signal.aborted) return;
  const environment: CallEnvironment = {
    ...deps,
    table: new ServiceTable(services),
    admit: () => ({ peer, remoteAddr: '' }),
    complain: ({ message }) => deps.log.debug({ reason: message }, 'a call was refused'),
  };
  const [outer, inner] = duplexPair();
  const session = performServerHandshake(inner, SERVER_OPTIONS);
  const end = (): void => {
    session.destroy();
    outer.destroy();
    // Otherwise the session waits forever to send its last frames, and stays in memory.
    inner.destroy();
  };
  session.setLocalWindowSize(CONNECTION_WINDOW_BYTES);
  session.on('stream', (stream, headers) => void beginServerCall(stream, headers, environment));
  session.on('error', end).on('close', end);
  onAbort(signal, end);
  // The session must never see the end of its input: Node.js would close the other half too, and fail an assertion
  // at the session's next write, which ends the process.
  pipeline(input, outer, { end: false }).then(end, end);
  try {
    yield* outer;
  } catch {
    // The connection has ended, which is all that the client can be told.
  } finally {
    offAbort(signal, end);
    end();
  }
}
