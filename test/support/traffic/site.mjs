// site.mjs: a web application at $PORT or 8080. It tells what it has received, streams at /stream, and echoes WebSockets.
// SIGUSR2 breaks it, and repairs it again. At $HTTP2_PORT, it echoes requests and gRPC calls over HTTP/2 without TLS.
import { createHash } from 'node:crypto';
import { createServer } from 'node:http';
import { createServer as createHttp2Server } from 'node:http2';
import { hostname } from 'node:os';

/** Source: RFC 6455. */
const WEBSOCKET_GUID = '258EAFA5-E914-47DA-95CA-C5AB0DC85B11';
/** With such slow answers, a task that still gets requests always has some open when it ends. */
const HTTP2_ANSWER_MS = 200;

let isBroken = false;
process.on('SIGUSR2', () => (isBroken = !isBroken));

const server = createServer({ requestTimeout: 0 }, (request, response) => {
  if (isBroken) response.statusCode = 500;
  if (request.url === '/stream') {
    response.write('first\n');
    setTimeout(() => response.end('last\n'), 2_000);
    return;
  }
  let bytes = 0;
  request.on('data', (chunk) => (bytes += chunk.length));
  request.on('end', () => {
    const { 'x-forwarded-for': client, 'x-forwarded-proto': scheme } = request.headers;
    response.end(
      JSON.stringify({ site: process.env.SITE, task: hostname(), path: request.url, client, scheme, bytes }),
    );
  });
});

server.on('upgrade', ({ headers }, socket) => {
  const accept = createHash('sha1').update(`${headers['sec-websocket-key']}${WEBSOCKET_GUID}`).digest('base64');
  const lines = ['Upgrade: websocket', 'Connection: Upgrade', `Sec-WebSocket-Accept: ${accept}`, `Task: ${hostname()}`];
  socket.write(`HTTP/1.1 101 Switching Protocols\r\n${lines.join('\r\n')}\r\n\r\n`);
  socket.on('error', () => undefined).pipe(socket);
});

server.listen(Number(process.env.PORT ?? 8080), '0.0.0.0');

if (process.env.HTTP2_PORT) {
  createHttp2Server((request, response) => {
    if (request.headers['content-type'] === 'application/grpc') {
      response.setHeader('content-type', 'application/grpc');
      response.addTrailers({ 'grpc-status': '0' });
    }
    setTimeout(() => request.pipe(response), HTTP2_ANSWER_MS);
  }).listen(Number(process.env.HTTP2_PORT), '0.0.0.0');
}

// As many applications do, it ends without draining the connections that a proxy has kept.
process.on('SIGTERM', () => process.exit(0));
