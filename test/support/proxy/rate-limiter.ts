import { once } from 'node:events';
import { readFile } from 'node:fs/promises';
import { createServer, request as forward } from 'node:https';
import { text } from 'node:stream/consumers';

import type { Pebble } from './pebble.js';

const PORT = 14_001;
const RETRY_AFTER_SECONDS = 34 * 3_600;

export const RATE_LIMIT = {
  type: 'urn:ietf:params:acme:error:rateLimited',
  detail: 'too many certificates (5) already issued for this exact set of identifiers in the last 168h0m0s',
  status: 429,
};

/** Pebble has no rate limits. This server stands before it, and refuses the orders of one name as Let's Encrypt does. */
export async function startRateLimiter(pebble: Pebble, limitedName: string) {
  const [cert, key] = await Promise.all([readFile(pebble.serverRoot), readFile(pebble.serverKey)]);
  const { hostname, port, pathname } = new URL(pebble.directory);
  let refusals = 0;
  const server = createServer({ cert, key }, (request, response) => {
    void text(request).then((body) => {
      if (payloadOf(body).includes(`"${limitedName}"`)) {
        refusals++;
        response.writeHead(429, {
          'content-type': 'application/problem+json',
          'retry-after': `${RETRY_AFTER_SECONDS}`,
        });
        response.end(JSON.stringify(RATE_LIMIT));
        return;
      }
      const { method, url: path, headers } = request;
      forward({ hostname, port, method, path, headers, ca: cert, agent: false })
        .on('response', (answer) => answer.pipe(response.writeHead(answer.statusCode ?? 502, answer.headers)))
        .on('error', () => response.destroy())
        .end(body);
    });
  });
  await once(server.listen(PORT, hostname), 'listening');
  return { directory: `https://${hostname}:${PORT}${pathname}`, refusals: () => refusals, close: () => server.close() };
}

function payloadOf(signedBody: string): string {
  const { payload = '' } = JSON.parse(signedBody || '{}') as { payload?: string };
  return Buffer.from(payload, 'base64url').toString();
}
