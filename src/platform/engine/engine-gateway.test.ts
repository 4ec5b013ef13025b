import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import {
  Agent,
  createServer,
  request as httpRequest,
  type ClientRequest,
  type IncomingMessage,
  type RequestOptions,
  type Server,
  type ServerResponse,
} from 'node:http';
import { connect, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';

import { afterEach, beforeEach, describe, expect, test } from 'vitest';

import { SILENT_LOGGER } from '../../base/index.js';
import { jsonResponse, passOn, Router, type HttpHandler, type Method, type Route } from '../../engine-api/index.js';
import { DockerClient } from '../docker-client/index.js';
import { EngineGateway } from './engine-gateway.js';
import { HttpServer } from '../http/http-server.js';

const UPGRADE = { Connection: 'Upgrade', Upgrade: 'tcp' };

let directory: string;
let socketPath: string;
let engine: Server;
let client: DockerClient;
let server: HttpServer;
/** The engine's handler for requests other than the ping. */
let answer: (request: IncomingMessage, response: ServerResponse) => void;
/** The engine's handler for upgrade requests. */
let upgrade: (request: IncomingMessage, socket: Socket, head: Buffer) => void;

const passes: HttpHandler = async (request) => passOn(request);

const changes: HttpHandler = async (request) => {
  const given = new TextDecoder().decode(await request.body());
  const query = new URLSearchParams({ name: 'a b' });
  return passOn(request, { path: '/other', query, body: new TextEncoder().encode(given.toUpperCase()) });
};

const reads: HttpHandler = async (request) => {
  await request.body();
  return passOn(request);
};

const ours: HttpHandler = async (request) =>
  jsonResponse(200, { ours: new TextDecoder().decode(await request.body()) });

function route(method: Method, path: string, handler: HttpHandler): Route {
  return { method, path, handler };
}

beforeEach(async () => {
  directory = mkdtempSync(join(tmpdir(), 'engine-gateway-'));
  socketPath = join(directory, 'api.sock');
  engine = createServer((request, response) => {
    if (request.url === '/_ping') response.setHeader('Api-Version', '1.41').end('OK');
    else answer(request, response);
  });
  engine.on('upgrade', (request, socket: Socket, head) => {
    socket.on('error', () => undefined);
    upgrade(request, socket, head);
  });
  engine.listen(join(directory, 'engine.sock'));
  await once(engine, 'listening');
  client = new DockerClient(`unix://${directory}/engine.sock`);
  const routes = [
    route('GET', '/pass/*', passes),
    route('POST', '/pass/*', passes),
    route('POST', '/changes', changes),
    route('POST', '/reads', reads),
    route('POST', '/ours', ours),
  ];
  const router = new Router(
    { apiVersion: '1.51', minApiVersion: '1.24', productVersion: '1' },
    { log: SILENT_LOGGER, routes },
  );
  server = await HttpServer.listen({ kind: 'unix', path: socketPath }, router, new EngineGateway(client));
});

afterEach(async () => {
  await server.close();
  client.close();
  engine.close();
  engine.closeAllConnections();
  rmSync(directory, { recursive: true, force: true });
});

function ask(options: RequestOptions): ClientRequest {
  return httpRequest({ socketPath, agent: false, ...options });
}

async function send(options: RequestOptions, body?: string | Buffer): Promise<{ status: number; body: string }> {
  const request = ask(options);
  const [response] = (await once(request.end(body), 'response')) as [IncomingMessage];
  return { status: response.statusCode ?? 0, body: await text(response) };
}

async function upgraded(options: RequestOptions, body?: string): Promise<[IncomingMessage, Socket, Buffer]> {
  const request = ask({ method: 'POST', headers: { ...UPGRADE, 'Content-Length': body?.length ?? 0 }, ...options });
  return (await once(request.end(body), 'upgrade')) as [IncomingMessage, Socket, Buffer];
}

/** Answers with what the engine received: method, target and body. */
const echo = (request: IncomingMessage, response: ServerResponse): void => {
  void text(request).then((body) => response.end(`${request.method} ${request.url} ${body}`));
};

describe('a forwarded request', () => {
  test.each([
    ['/pass/a%20b?x=1%2C2', '/v1.51/pass/a%20b?x=1%2C2'],
    ['/v1.30/pass/a', '/v1.30/pass/a'],
    ['/v1.50/pass/a?b', '/v1.50/pass/a?b'],
  ])('to %s arrives unchanged, with the API version of the client', async (path, seen) => {
    answer = echo;
    expect(await send({ method: 'POST', path }, 'text')).toEqual({ status: 200, body: `POST ${seen} text` });
  });

  test('is refused if its API version is unknown', async () => {
    answer = echo;
    expect(await send({ path: '/v1.99/pass/a' })).toMatchObject({ status: 400 });
  });

  test('arrives as the handler changed it', async () => {
    answer = echo;
    const body = 'POST /v1.51/other?name=a+b TEXT';
    expect(await send({ method: 'POST', path: '/changes' }, 'text')).toEqual({ status: 200, body });
  });

  test('still has its body after the handler has read it', async () => {
    answer = echo;
    const body = 'POST /v1.51/reads text';
    expect(await send({ method: 'POST', path: '/reads' }, 'text')).toEqual({ status: 200, body });
  });

  test('may be larger than the limit for bodies that we read', async () => {
    answer = (request, response) => {
      let length = 0;
      request.on('data', (chunk: Buffer) => (length += chunk.length)).on('end', () => response.end(String(length)));
    };
    const request = ask({ method: 'POST', path: '/pass/load' });
    const chunk = Buffer.alloc(2 ** 20);
    for (let sent = 0; sent < 40; sent++) if (!request.write(chunk)) await once(request, 'drain');
    const [response] = (await once(request.end(), 'response')) as [IncomingMessage];
    expect(await text(response)).toBe(String(40 * 2 ** 20));
  });

  test('is aborted at the engine when the client aborts it', async () => {
    const arrived = new Promise<IncomingMessage>((resolve) => {
      answer = (message) => message.once('data', () => resolve(message));
    });
    const request = ask({ method: 'POST', path: '/pass/load' }).on('error', () => undefined);
    request.write('half');
    const message = await arrived;
    const read = text(message);
    request.destroy();
    await expect(read).rejects.toThrow('aborted');
  });

  test('does not block the next one on its connection if the engine refuses it unread', async () => {
    answer = ({ socket }) => socket.pause().write('HTTP/1.1 404 Not Found\r\nContent-Length: 2\r\n\r\nno');
    const agent = new Agent({ keepAlive: true, maxSockets: 1 });
    for (let round = 0; round < 2; round++) {
      const body = Buffer.alloc(4 * 2 ** 20);
      expect(await send({ agent, method: 'POST', path: '/pass/x' }, body)).toEqual({ status: 404, body: 'no' });
    }
    expect(await send({ agent, method: 'POST', path: '/ours' }, 'x')).toEqual({ status: 200, body: '{"ours":"x"}\n' });
    agent.destroy();
  });
});

describe('the forwarded response', () => {
  test('has the headers of the engine, and ours where both set one', async () => {
    answer = (_, response) => {
      response.writeHead(201, { 'Api-Version': '1.41', 'X-Docker-Container-Path-Stat': 'e30=', 'Content-Length': 2 });
      response.end('{}');
    };
    const [response] = (await once(ask({ path: '/pass/x' }).end(), 'response')) as [IncomingMessage];
    expect(response.statusCode).toBe(201);
    expect(response.headers).toMatchObject({
      'api-version': '1.51',
      'x-docker-container-path-stat': 'e30=',
      'content-length': '2',
    });
    response.resume();
  });

  test('is streamed, and closed at the engine when the client disconnects', async () => {
    let said: ServerResponse | undefined;
    answer = (_, response) => {
      said = response;
      response.write('one');
    };
    const request = ask({ path: '/pass/logs' }).end();
    const [response] = (await once(request, 'response')) as [IncomingMessage];
    expect(String((await once(response, 'data'))[0])).toBe('one');
    said?.write('two');
    expect(String((await once(response, 'data'))[0])).toBe('two');
    const closed = once(said as ServerResponse, 'close');
    request.destroy();
    await closed;
  });

  test('is aborted when the engine closes the connection halfway', async () => {
    answer = (request, response) => response.write('one', () => request.socket.destroy());
    const [response] = (await once(ask({ path: '/pass/logs' }).end(), 'response')) as [IncomingMessage];
    await expect(text(response)).rejects.toThrow('aborted');
  });

  test('is sent as raw bytes if it has no length, for clients that take over the connection', async () => {
    answer = (request) =>
      request.socket.end('HTTP/1.1 200 OK\r\nContent-Type: application/vnd.docker.raw-stream\r\n\r\nraw');
    const socket = connect(socketPath);
    socket.write('POST /pass/attach HTTP/1.1\r\nHost: x\r\n\r\n');
    expect(await text(socket)).toMatch(/\r\n\r\nraw$/);
  });

  test('reaches a client that has closed its half of the connection', async () => {
    answer = echo;
    const socket = connect({ path: socketPath, allowHalfOpen: true });
    socket.end('GET /pass/x HTTP/1.0\r\n\r\n');
    expect(await text(socket)).toMatch(/GET \/v1\.51\/pass\/x $/);
  });

  test('names the remedy if the engine is unreachable, while swarm requests still work', async () => {
    engine.close();
    engine.closeAllConnections();
    const { status, body } = await send({ path: '/pass/x' });
    expect(status).toBe(503);
    expect(body).toContain(`cannot reach the Docker Engine at unix://${directory}/engine.sock`);
    expect(body).toContain('--engine-addr');
    expect(await send({ method: 'POST', path: '/ours' }, 'x')).toMatchObject({ status: 200 });
  });
});

describe('an upgraded connection', () => {
  const accept = (socket: Socket, first = ''): void => {
    socket.write(`HTTP/1.1 101 UPGRADED\r\nConnection: Upgrade\r\nUpgrade: tcp\r\n\r\n${first}`);
  };

  /** The body and all that follows it. Which of the two has the body depends on the version of Node.js. */
  const received = async (request: IncomingMessage, socket: Socket): Promise<string> =>
    (await text(request)) + (await text(socket.iterator({ destroyOnReturn: false })));

  /** Sends the headers of a request, and gives the server time to see them without the body. */
  const begin = async (path: string, length: number): Promise<Socket> => {
    const socket = connect({ path: socketPath, allowHalfOpen: true });
    const headers = `Host: x\r\nConnection: Upgrade\r\nUpgrade: tcp\r\nContent-Length: ${length}`;
    socket.write(`POST ${path} HTTP/1.1\r\n${headers}\r\n\r\n`);
    await sleep(20);
    return socket;
  };

  test.each([4, 2 ** 20])('waits for a body of %i bytes that comes after the headers', async (length) => {
    upgrade = (request, socket, head) => {
      accept(socket);
      if (head.length > 0) socket.unshift(head);
      void received(request, socket).then((all) => socket.end(`${all.length} ${all.slice(-6)}`));
    };
    const socket = await begin('/pass/start', length);
    socket.end(`${'b'.repeat(length)}typed`);
    expect(await text(socket)).toMatch(new RegExp(`^HTTP/1.1 101 .*\r\n\r\n${length + 5} btyped$`, 's'));
  });

  test('is closed after the answer of our own route to such a body', async () => {
    const socket = await begin('/ours', 4);
    socket.write('text');
    expect(await text(socket)).toMatch(/^HTTP\/1.1 200 .*\{"ours":"text"\}\n$/s);
  });

  test('is closed without asking the engine if the client ends within the body', async () => {
    let isAsked = false;
    upgrade = () => (isAsked = true);
    const socket = await begin('/pass/start', 4);
    expect(await text(socket.end('te'))).not.toContain(' 101 ');
    expect(isAsked).toBe(false);
  });

  test('carries bytes both ways, even after one side has ended', async () => {
    const seen = Promise.withResolvers<string>();
    upgrade = (request, socket, head) => {
      accept(socket, `${request.method} ${request.url} `);
      socket.unshift(head);
      void received(request, socket).then((body) => {
        seen.resolve(body);
        socket.end('bye');
      });
    };
    const [response, socket, head] = await upgraded({ path: '/pass/start' }, '{"Tty":false}');
    expect(response.headers).toMatchObject({ upgrade: 'tcp', 'api-version': '1.51' });
    socket.unshift(head);
    socket.end('typed');
    expect(await text(socket)).toBe('POST /v1.51/pass/start bye');
    expect(await seen.promise).toBe('{"Tty":false}typed');
  });

  test('sends the body as the handler changed it', async () => {
    upgrade = (request, socket) => accept(socket, `${request.url} ${request.headers['content-length']} `);
    const [, socket, head] = await upgraded({ path: '/changes' }, 'text');
    if (head.length === 0) await once(socket, 'readable');
    expect(head.length === 0 ? String(socket.read()) : String(head)).toBe('/v1.51/other?name=a+b 4 ');
    socket.destroy();
  });

  test.each(['the client', 'the server'])('is closed at the engine when %s closes it', async (who) => {
    const closed = Promise.withResolvers<void>();
    upgrade = (_, socket) => {
      accept(socket);
      socket.resume().once('end', () => closed.resolve());
    };
    const [, socket] = await upgraded({ path: '/pass/attach' });
    socket.on('error', () => undefined);
    if (who === 'the client') socket.destroy();
    else await server.close();
    await closed.promise;
    if (who === 'the server')
      server = await HttpServer.listen({ kind: 'unix', path: socketPath }, { handle: async () => ({ status: 200 }) });
  });

  test('is refused with the response of the engine', async () => {
    upgrade = (_, socket) => socket.end('HTTP/1.1 404 Not Found\r\nContent-Length: 2\r\n\r\nno');
    const request = { method: 'POST', path: '/pass/attach', headers: UPGRADE };
    expect(await send(request)).toEqual({ status: 404, body: 'no' });
  });

  test('is not made for our own routes, which answer as usual', async () => {
    const headers = { ...UPGRADE, 'Content-Length': 4 };
    const request = { method: 'POST', path: '/ours', headers };
    expect(await send(request, 'text')).toEqual({ status: 200, body: '{"ours":"text"}\n' });
  });

  test('requires a Content-Length for the request body', async () => {
    const request = { method: 'POST', path: '/pass/x', headers: { ...UPGRADE, 'Transfer-Encoding': 'chunked' } };
    const { status, body } = await send(request, 'text');
    expect({ status, body }).toMatchObject({ status: 400, body: expect.stringContaining('Content-Length') });
  });
});
