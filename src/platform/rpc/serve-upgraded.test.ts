import { connect } from 'node:http2';
import { Duplex, PassThrough } from 'node:stream';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { describe, expect, it } from 'vitest';

import { until } from '../../../test/support/networks/network-fixtures.js';
import { Dispatcher } from '../../api/index.js';
import { aborted, SILENT_LOGGER } from '../../base/index.js';
import { bindService } from '../../rpc/index.js';
import { SimClock } from '../../sim/index.js';
import { encodeFrame } from './frames.js';
import { serveUpgraded } from './serve-upgraded.js';

const CALL = {
  ':method': 'POST',
  ':path': '/docker.swarmkit.v1.Dispatcher/Heartbeat',
  'content-type': 'application/grpc',
};
const CALLS = 3;

/** A client with calls that are answered only when the test says so. It can stop reading, like one that is killed. */
async function servedClient() {
  const answers: (() => void)[] = [];
  const calls: AbortSignal[] = [];
  const dispatcher = bindService(Dispatcher, {
    heartbeat: async (_request, { signal }) => {
      calls.push(signal);
      await Promise.race([new Promise<void>((resolve) => answers.push(resolve)), aborted(signal)]);
      return {};
    },
  });
  const life = new AbortController();
  const peer = { nodeId: 'm1', role: 'swarm-manager', clusterId: 'swarm' } as const;
  const input = new PassThrough();
  const offer = { services: [dispatcher], peer, signal: life.signal };
  const output = serveUpgraded(input, offer, { clock: new SimClock(), log: SILENT_LOGGER });
  const socket = new Duplex({
    read: () => undefined,
    write: (chunk, _encoding, done) => {
      if (input.writable) input.write(chunk);
      done();
    },
  });
  let reading = Promise.resolve();
  const ended = (async () => {
    for await (const chunk of output) await reading.then(() => socket.push(chunk));
  })();
  const session = connect('http://localhost', { createConnection: () => socket }).on('error', () => undefined);
  for (let index = 0; index < CALLS; index++) {
    session
      .request(CALL)
      .on('error', () => undefined)
      .end(encodeFrame(new Uint8Array(0)));
  }
  await until(() => calls.length === CALLS);
  await new Promise((resolve) => session.ping(resolve));
  await nextTurn();
  const stall = (): (() => void) => {
    const { promise, resolve } = Promise.withResolvers<void>();
    reading = promise;
    return resolve;
  };
  return { input, life, calls, answers, ended, stall, [Symbol.dispose]: () => session.destroy() };
}

type Client = Awaited<ReturnType<typeof servedClient>>;

describe.each([
  ['its input ends', ({ input }: Client) => input.end()],
  ['its input fails', ({ input }: Client) => input.destroy(new Error('read ECONNRESET'))],
  ['its user is removed', ({ life }: Client) => life.abort()],
])('an upgraded connection, when %s,', (_when, leave) => {
  it('cancels the open calls and ends', async () => {
    using client = await servedClient();
    leave(client);
    await client.ended;
    await until(() => client.calls.every((call) => call.aborted));
    expect(client.calls).toHaveLength(CALLS);
  });

  it.each([0, 1, 2, 3])('survives a stalled client and an answer %i turns later', async (turns) => {
    using client = await servedClient();
    const resume = client.stall();
    client.answers[0]?.();
    for (let turn = 0; turn < 4; turn++) await nextTurn();
    leave(client);
    for (let turn = 0; turn < turns; turn++) await nextTurn();
    client.answers[1]?.();
    await until(() => client.calls[2]?.aborted === true);
    resume();
    await expect(client.ended).resolves.toBeUndefined();
  });
});
