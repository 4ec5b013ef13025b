import { once } from 'node:events';
import { createServer, type AddressInfo } from 'node:net';

import { describe, expect, it, onTestFinished } from 'vitest';

import { canceled, NEVER, SILENT_LOGGER } from '../../base/index.js';
import { GossipNetwork } from './gossip-network.js';

const SEALED = Uint8Array.of(10, 0, 0, 0, 1, 1);
const FORGED = Uint8Array.of(10, 0, 0, 0, 1, 2);

async function freePort(): Promise<number> {
  const server = createServer().listen(0, '127.0.0.1');
  await once(server, 'listening');
  const { port } = server.address() as AddressInfo;
  await once(server.close(), 'close');
  return port;
}

/** A member on loopback that replies only to `SEALED`. */
async function serve() {
  const to = { host: '127.0.0.1', port: await freePort() };
  const network = new GossipNetwork(to.port, 4, SILENT_LOGGER);
  const life = new AbortController();
  const onFrame = async (frame: Uint8Array) => (Buffer.compare(frame, SEALED) === 0 ? SEALED : undefined);
  const served = network.serve({ onDatagram: () => undefined, onFrame }, life.signal).catch(() => undefined);
  const stop = (): Promise<void> => {
    life.abort(canceled('the member'));
    return served;
  };
  onTestFinished(stop);
  await expect.poll(() => network.exchange(to, SEALED, true, NEVER)).toBeDefined();
  /** Resolves once keep-alives run. A busy machine can spoil the turns of the two connections, so it tries again. */
  const watch = async (): Promise<{ readonly ended: Promise<string> }> => {
    for (;;) {
      const started = Promise.withResolvers<undefined>();
      const ended = network.keepAlive(to, SEALED, () => started.resolve(undefined), NEVER);
      if ((await Promise.race([started.promise, ended])) === undefined) return { ended };
    }
  };
  return { to, network, stop, watch };
}

describe.runIf(process.platform === 'linux')('keep-alives', () => {
  it('count as closed, not as unanswered, when the other process ends', async () => {
    const { stop, watch } = await serve();
    const { ended } = await watch();
    await stop();
    expect(await ended).toBe('closed');
  });

  it('do not start with a frame that gets no reply', async () => {
    const { to, network } = await serve();
    let isStarted = false;
    const end = await network.keepAlive(to, FORGED, () => (isStarted = true), NEVER);
    expect([end, isStarted]).toEqual(['closed', false]);
  });

  it('make room for later ones, the oldest first', async () => {
    const { to, network, watch } = await serve();
    const { ended } = await watch();
    await Promise.all(Array.from({ length: 8 }, watch));
    expect(await ended).toBe('closed');
    expect(await network.exchange(to, SEALED, true, NEVER)).toEqual(Buffer.from(SEALED));
  });
});
