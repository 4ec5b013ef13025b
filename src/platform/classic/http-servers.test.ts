import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';

import { expect, it, onTestFinished } from 'vitest';

import { NEVER } from '../../base/index.js';
import { HttpServers } from './http-servers.js';

const CALL = { method: 'GET', path: '/' } as const;

/** Servers that answer with these statuses, or drop the connection. `asked` lists who got a request. */
async function servers(...statuses: readonly (number | 'drop')[]) {
  const asked: (number | 'drop')[] = [];
  const urls = statuses.map(async (status) => {
    const server = createServer((_, response) => {
      asked.push(status);
      if (status === 'drop') response.destroy();
      else response.writeHead(status).end(`text of ${status}`);
    });
    await once(server.listen(0, '127.0.0.1'), 'listening');
    onTestFinished(() => void server.close());
    return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  });
  return { http: new HttpServers(await Promise.all(urls), {}), asked };
}

it.each([500, 503, 'drop'] as const)('leaves a server after %s, and stays with the next', async (status) => {
  const { http, asked } = await servers(status, 200);
  expect(await http.call(CALL, NEVER)).toMatchObject({ status: 200 });
  await http.call(CALL, NEVER);
  expect(asked).toEqual([status, 200, 200]);
});

it('reads lines from the next server', async () => {
  const { http } = await servers(503, 200);
  const lines: string[] = [];
  for await (const line of http.lines(CALL, NEVER)) lines.push(line);
  expect(lines).toEqual(['text of 200']);
});

it('takes a refusal of the request as the answer', async () => {
  const { http } = await servers(404, 200);
  expect(await http.call(CALL, NEVER)).toMatchObject({ status: 404 });
});

it('returns the last error response if no server does better', async () => {
  const { http } = await servers(500, 503, 'drop');
  expect(await http.call(CALL, NEVER)).toMatchObject({ status: 503, text: 'text of 503' });
});

it('reaches the sound server with calls that fail at the same time', async () => {
  const { http } = await servers('drop', 200);
  const replies = await Promise.all([http.call(CALL, NEVER), http.call(CALL, NEVER)]);
  expect(replies).toMatchObject([{ status: 200 }, { status: 200 }]);
});
