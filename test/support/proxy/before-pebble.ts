// Pebble has neither rate limits nor Renewal Information. These servers stand before it, and add them.
import { once } from 'node:events';
import { readFile } from 'node:fs/promises';
import type { IncomingMessage, OutgoingHttpHeaders } from 'node:http';
import { createServer, request as forward } from 'node:https';
import { text } from 'node:stream/consumers';

import type { Pebble } from './pebble.js';

const PORT = 14_001;
const RETRY_AFTER_SECONDS = 34 * 3_600;
const RENEWAL_INFO_PATH = '/renewal-info';

export const RATE_LIMIT = {
  type: 'urn:ietf:params:acme:error:rateLimited',
  detail: 'too many certificates (5) already issued for this exact set of identifiers in the last 168h0m0s',
  status: 429,
};

interface Answer {
  readonly status: number;
  readonly headers: OutgoingHttpHeaders;
  readonly body: string;
}

/** @param ofPebble passes the request on. */
type Handler = (request: IncomingMessage, body: string, ofPebble: () => Promise<Answer>) => Promise<Answer> | Answer;

/** Refuses the orders of one name as Let's Encrypt does. */
export async function startRateLimiter(pebble: Pebble, limitedName: string) {
  let refusals = 0;
  const server = await startBefore(pebble, (_request, body, ofPebble) => {
    if (!payloadOf(body).includes(`"${limitedName}"`)) return ofPebble();
    refusals++;
    const headers = { 'content-type': 'application/problem+json', 'retry-after': `${RETRY_AFTER_SECONDS}` };
    return { status: 429, headers, body: JSON.stringify(RATE_LIMIT) };
  });
  return { ...server, refusals: () => refusals };
}

/** Answers every question of RFC 9773 with a time in the past, as before a revocation. */
export async function startRevoker(pebble: Pebble) {
  const askedIds: string[] = [];
  const json = (value: object): Answer => ({
    status: 200,
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify(value),
  });
  const server = await startBefore(pebble, async ({ url = '', headers }, _body, ofPebble) => {
    if (url.startsWith(`${RENEWAL_INFO_PATH}/`)) {
      askedIds.push(url.slice(RENEWAL_INFO_PATH.length + 1));
      return json({ suggestedWindow: { start: new Date(0), end: new Date(1_000) } });
    }
    const answer = await ofPebble();
    if (url !== new URL(pebble.directory).pathname) return answer;
    return json({ ...(JSON.parse(answer.body) as object), renewalInfo: `https://${headers.host}${RENEWAL_INFO_PATH}` });
  });
  return { ...server, askedIds };
}

async function startBefore(pebble: Pebble, handle: Handler) {
  const [cert, key] = await Promise.all([readFile(pebble.serverRoot), readFile(pebble.serverKey)]);
  const { hostname, port, pathname } = new URL(pebble.directory);
  const answerTo = async (request: IncomingMessage): Promise<Answer> => {
    const { method, url: path, headers } = request;
    const body = await text(request);
    return handle(request, body, async () => {
      const passed = forward({ hostname, port, method, path, headers, ca: cert, agent: false }).end(body);
      const [answer] = (await once(passed, 'response')) as [IncomingMessage];
      return { status: answer.statusCode ?? 502, headers: answer.headers, body: await text(answer) };
    });
  };
  const server = createServer({ cert, key }, (request, response) => {
    answerTo(request).then(
      ({ status, headers, body }) => response.writeHead(status, headers).end(body),
      () => response.destroy(),
    );
  });
  await once(server.listen(PORT, hostname), 'listening');
  return { directory: `https://${hostname}:${PORT}${pathname}`, close: () => server.close() };
}

function payloadOf(signedBody: string): string {
  const { payload = '' } = JSON.parse(signedBody || '{}') as { payload?: string };
  return Buffer.from(payload, 'base64url').toString();
}
