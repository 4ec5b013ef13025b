import { duplexPair, type Duplex } from 'node:stream';
import { pipeline } from 'node:stream/promises';

import { EngineConnections } from '../../api/index.js';
import { offAbort, onAbort } from '../../base/index.js';
import { bindService, type BoundService } from '../../rpc/index.js';

/** Far below the limit of a message. */
const PART_BYTES_MAX = 2 ** 20;

/** @param accept serves a connection as if it had come to the socket of the Engine API. */
export function engineConnections(accept: (connection: Duplex) => void): BoundService {
  return bindService(EngineConnections, {
    async *connect(parts, { signal }) {
      const [outer, inner] = duplexPair();
      const close = (): void => {
        outer.destroy();
        inner.destroy();
      };
      // What the server has written before it closed is still sent.
      inner.once('close', () => outer.push(null));
      onAbort(signal, close);
      // The connection that carries this one is probed already.
      accept(Object.assign(inner, { setKeepAlive: () => inner }));
      const received = async function* (): AsyncGenerator<Uint8Array, void> {
        for await (const { data } of parts) if (data.length > 0) yield data;
      };
      pipeline(received, outer).catch(close);
      try {
        for await (const chunk of outer as AsyncIterable<Buffer>) {
          for (let at = 0; at < chunk.length; at += PART_BYTES_MAX)
            yield { data: chunk.subarray(at, at + PART_BYTES_MAX) };
        }
      } finally {
        offAbort(signal, close);
        close();
      }
    },
  });
}
