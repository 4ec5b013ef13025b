import { once } from 'node:events';
import { connect, createServer, type AddressInfo, type Server } from 'node:net';
import { text } from 'node:stream/consumers';

import { create } from '@bufbuild/protobuf';
import { afterEach, expect, it } from 'vitest';

import { PortConfig_PublishMode, TaskSchema, type Task } from '../../api/index.js';
import { SILENT_LOGGER } from '../../base/index.js';
import { PublishedPorts } from './published-ports.js';

const servers: Server[] = [];
afterEach(() => {
  for (const server of servers.splice(0)) server.close();
});

/** Answers with `word` and the received text, once the client has finished sending. */
async function listen(word: string): Promise<number> {
  const server = createServer({ allowHalfOpen: true }, (socket) => {
    void text(socket.iterator({ destroyOnReturn: false })).then((said) => socket.end(`${word} ${said}`));
  });
  servers.push(server.listen(0, '127.0.0.1'));
  await once(server, 'listening');
  return (server.address() as AddressInfo).port;
}

async function freePort(): Promise<number> {
  const port = await listen('');
  const server = servers.pop()?.close();
  if (server !== undefined) await once(server, 'close');
  return port;
}

function task(publishedPort: number, targetPort: number): Task {
  const port = { publishedPort, targetPort, publishMode: PortConfig_PublishMode.INGRESS };
  return create(TaskSchema, { endpoint: { ports: [port] } });
}

async function ask(port: number): Promise<string> {
  const socket = connect({ host: '127.0.0.1', port, allowHalfOpen: true });
  await once(socket, 'connect');
  socket.end('hello');
  return text(socket);
}

it('published ports forward to the newest task on this node', async () => {
  const ports = new PublishedPorts(SILENT_LOGGER);
  const published = await freePort();
  const old = ports.serve(task(published, await listen('old')));
  expect(await ask(published)).toBe('old hello');
  const next = ports.serve(task(published, await listen('new')));
  expect(await ask(published)).toBe('new hello');
  old[Symbol.dispose]();
  expect(await ask(published)).toBe('new hello');
  next[Symbol.dispose]();
  await expect(ask(published)).rejects.toThrow('ECONNREFUSED');
});

it('a published port stays as it is if another program or the task itself listens on it', async () => {
  const ports = new PublishedPorts(SILENT_LOGGER);
  const taken = await listen('other');
  using _one = ports.serve(task(taken, await listen('task')));
  using _two = ports.serve(task(taken, taken));
  expect(await ask(taken)).toBe('other hello');
});
