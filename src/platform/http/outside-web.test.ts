import { once } from 'node:events';
import { createServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import type { TLSSocket } from 'node:tls';

import { expect, it, onTestFinished } from 'vitest';

import { NEVER } from '../../base/index.js';
import { createWebCertificate } from '../../ca/index.js';
import { SeededRandom } from '../../sim/index.js';
import { WEB_CRYPTO } from '../crypto/crypto.js';
import { NodeOutsideWeb } from './outside-web.js';

/** Answers with the names that the client has asked for. */
async function serve() {
  const deps = { crypto: WEB_CRYPTO, random: new SeededRandom(1), nowMs: Date.now() };
  const { certificatePem: cert, keyPem: key } = await createWebCertificate(['127.0.0.1'], deps);
  const server = createServer({ cert, key }, ({ socket, headers }, response) => {
    response.end(`${(socket as TLSSocket).servername} ${headers.host}`);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  return { cert, port: (server.address() as AddressInfo).port };
}

it('names the host in TLS and HTTP when it asks one address, as a proxy in front needs it', async () => {
  const { port } = await serve();
  const request = { url: `https://shop.test:${port}/`, method: 'GET', address: '127.0.0.1' } as const;
  expect(await new NodeOutsideWeb().request(request, NEVER)).toMatchObject({ body: `shop.test shop.test:${port}` });
});

it('trusts a private CA only with its root', async () => {
  const { cert, port } = await serve();
  const get = (roots: string) =>
    new NodeOutsideWeb().request({ url: `https://127.0.0.1:${port}/`, method: 'GET', roots }, NEVER);
  await expect(get('')).rejects.toThrow('self-signed certificate');
  expect(await get(cert)).toMatchObject({ status: 200 });
});
