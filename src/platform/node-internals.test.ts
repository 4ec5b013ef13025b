import { once } from 'node:events';
import { fstatSync, mkdtempSync, rmSync } from 'node:fs';
import { createServer as createHttpServer } from 'node:http';
import { connect, createServer, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { text } from 'node:stream/consumers';

import { expect, it, onTestFinished } from 'vitest';

import { EngineConnections } from '../api/index.js';
import { aborted } from '../base/index.js';
import { RawStream } from './docker-client/raw-stream.js';
import { engineConnections } from './engine/engine-connections.js';

// What the product expects of Node.js beyond its documentation. A new release of Node.js may change it.

async function socketPair(): Promise<readonly [Socket, Socket]> {
  const directory = mkdtempSync(`${tmpdir()}/pair-`);
  const server = createServer().listen(`${directory}/socket`);
  const client = connect({ path: `${directory}/socket`, allowHalfOpen: true });
  const [served] = (await once(server, 'connection')) as [Socket];
  onTestFinished(() => {
    for (const socket of [client, served]) socket.destroy();
    server.close();
    rmSync(directory, { recursive: true });
  });
  return [client, served];
}

it('gives ClientWatch the descriptor of a socket', async () => {
  const [, served] = await socketPair();
  expect(fstatSync((Reflect.get(served, '_handle') as { fd: number }).fd).isSocket()).toBe(true);
});

it('lets RawStream keep the unread output after a write has failed', async () => {
  const [client, served] = await socketPair();
  using stream = new RawStream(client);
  served.write('output', () => served.destroy());
  await once(served, 'close');
  await stream.write(Buffer.from('input'));
  expect(await text(stream.output())).toBe('output');
});

it('serves HTTP on a connection that a call carries, and ends the response with the call', async () => {
  const closed = Promise.withResolvers<void>();
  const server = createHttpServer((request, response) => response.once('close', closed.resolve).write(request.url));
  const { handlers } = engineConnections((connection) => server.emit('connection', connection));
  const call = new AbortController();
  async function* sent() {
    yield { data: Buffer.from('GET /events HTTP/1.1\r\nHost: a\r\n\r\n') };
    await aborted(call.signal);
  }
  type Parts = ReturnType<typeof sent>;
  const carry = handlers[EngineConnections.method.connect.localName] as (parts: Parts, context: object) => Parts;
  let received = '';
  for await (const { data } of carry(sent(), call)) if ((received += data.toString()).includes('/events')) break;
  await closed.promise;
  call.abort();
  expect(received).toMatch(/^HTTP\/1.1 200 /);
});
