import { once } from 'node:events';
import { createServer, type IncomingHttpHeaders } from 'node:http';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';

import { onTestFinished } from 'vitest';

interface Received {
  readonly path: string | undefined;
  readonly headers: IncomingHttpHeaders;
  readonly body: string;
  readonly status: number;
}

/** A web server, until the end of the test. */
export async function startReceiver(
  answer: (body: string) => number,
  address = '127.0.0.1',
): Promise<{ readonly host: string; readonly received: readonly Received[] }> {
  const received: Received[] = [];
  const server = createServer((request, response) => {
    const reply = async (): Promise<void> => {
      const body = await text(request);
      const status = answer(body);
      received.push({ path: request.url, headers: request.headers, body, status });
      response.writeHead(status, { Location: '/elsewhere' }).end(request.url);
    };
    reply().catch(() => response.destroy());
  });
  await once(server.listen(0, address), 'listening');
  onTestFinished(() => server.close().closeAllConnections());
  return { host: `${address}:${(server.address() as AddressInfo).port}`, received };
}
