// Stand-ins for registries on 127.0.0.1, which print each request with its login and its body, unpacked.
// Usage: node recording-registries.mjs PUBLIC_PORT PRIVATE_PORT…
// The public one is above its pull limit, and takes every push. The private ones ask for a login, and have no image.
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { buffer } from 'node:stream/consumers';
import { gunzipSync } from 'node:zlib';

const GZIP_START = Buffer.from([0x1f, 0x8b]);
const [publicPort, ...privatePorts] = process.argv.slice(2).map(Number);

await Promise.all([serve(publicPort, answerInPublic), ...privatePorts.map((port) => serve(port, answerInPrivate))]);
console.log('listening');

function serve(port, answer) {
  const record = async (request, response) => {
    // An engine cancels its other uploads when one has failed.
    const body = await buffer(request).catch(() => Buffer.alloc(0));
    const login = Buffer.from(request.headers.authorization?.split(' ')[1] ?? '', 'base64').toString();
    const content = body.subarray(0, 2).equals(GZIP_START) ? gunzipSync(body) : body;
    const texts = new Set(content.toString('latin1').match(/[\w-]{8,}/g));
    console.log(port, request.method, request.url, login, ...texts);
    response.writeHead(...answer(request, body)).end();
  };
  const server = createServer((request, response) => void record(request, response));
  return once(server.listen(port, '127.0.0.1'), 'listening');
}

function answerInPublic({ method, url }, body) {
  if (url === '/v2/') return [200];
  if (method === 'GET') return [429];
  if (method === 'HEAD') return [404];
  if (method !== 'PUT') return [202, { Location: '/v2/upload', Range: `0-${Math.max(body.length - 1, 0)}` }];
  const digest = new URL(url, 'http://any').searchParams.get('digest');
  return [201, { 'Docker-Content-Digest': digest ?? `sha256:${createHash('sha256').update(body).digest('hex')}` }];
}

function answerInPrivate({ url, headers }) {
  if (headers.authorization === undefined) return [401, { 'WWW-Authenticate': 'Basic realm="private"' }];
  return [url === '/v2/' ? 200 : 404];
}
