import { once } from 'node:events';
import { mkdtempSync, rmSync, statSync } from 'node:fs';
import {
  Agent,
  createServer,
  request as httpRequest,
  type IncomingMessage,
  type RequestOptions,
  type Server,
  type ServerResponse,
} from 'node:http';
import { createServer as createTlsServer, request as httpsRequest } from 'node:https';
import type { AddressInfo, Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';

import { afterEach, beforeEach, describe, expect, it } from 'vitest';

import { canceled, Code, SILENT_LOGGER } from '../../base/index.js';
import { TestWorld } from '../../classic/api/world.test-helper.js';
import type { ProgressLine } from '../../classic/cluster/types.js';
import { createClassicServer, type ClassicServer, type ClassicServerOptions } from './classic-server.js';
import { SystemClock } from '../clock.js';
import type { EngineTls } from '../docker-client/index.js';
import { TestRoot } from '../rpc/certificates.test-helper.js';

const LOOPBACK = { kind: 'tcp', host: '127.0.0.1', port: 0 } as const;
const UPGRADE = { Connection: 'Upgrade', Upgrade: 'tcp' };

let world: TestWorld;
let engine: Server;
let stop: AbortController;
let runs: Promise<void>[];
/** How the engine handles a request. */
let answer: (request: IncomingMessage, response: ServerResponse) => void;

async function startEngine(tls?: EngineTls): Promise<void> {
  const listener = (request: IncomingMessage, response: ServerResponse): void => answer(request, response);
  engine = tls === undefined ? createServer(listener) : createTlsServer({ ...tls, allowHalfOpen: true }, listener);
  engine.listen(0, '127.0.0.1');
  await once(engine, 'listening');
  world.engines[0]?.change({ addr: `localhost:${(engine.address() as AddressInfo).port}` });
}

beforeEach(async () => {
  world = new TestWorld([{ name: 'n1' }]);
  world.engines[0]?.fake.containers.run('web', { Image: 'busybox' });
  await world.refresh();
  stop = new AbortController();
  runs = [];
});

afterEach(async () => {
  stop.abort(canceled('the test'));
  await Promise.all(runs);
  engine.close();
  engine.closeAllConnections();
});

async function serve(options: Partial<ClassicServerOptions> = {}): Promise<{ server: ClassicServer; port: number }> {
  const { cluster, events } = world;
  const server = createClassicServer(
    { version: '1.2.9', addresses: [LOOPBACK], ...options },
    { cluster, events, clock: new SystemClock(), log: SILENT_LOGGER },
  );
  // `listening` reports failures before the server listens.
  runs.push(server.run(stop.signal).catch(() => undefined));
  const [port = 0] = await server.listening;
  return { server, port };
}

/** Starts a manager that passes requests on to another one. */
async function serveReplica(tls?: EngineTls): Promise<number> {
  const secured = tls === undefined ? {} : { tls };
  const primary = await serve(secured);
  const replica = await serve({ ...secured, advertise: 'localhost:1' });
  replica.server.onLeader(`localhost:${primary.port}`);
  return replica.port;
}

async function send(options: RequestOptions, body?: string): Promise<{ status: number; body: string }> {
  const [response] = (await once(httpRequest(options).end(body), 'response')) as [IncomingMessage];
  return { status: response.statusCode ?? 0, body: await text(response) };
}

describe.each(['a manager', 'a replica'])('%s', (who) => {
  let port: number;
  beforeEach(async () => {
    await startEngine();
    port = who === 'a manager' ? (await serve()).port : await serveReplica();
  });

  it('answers a wait at once, and knows about the exit before the client does', async () => {
    let end = (): void => undefined;
    answer = (_, response) => {
      response.flushHeaders();
      end = () => response.end('{"StatusCode":3}\n');
    };
    const request = httpRequest({ port, method: 'POST', path: '/v1.40/containers/web/wait' }).end();
    const [response] = (await once(request, 'response')) as [IncomingMessage];
    expect(response.statusCode).toBe(200);
    world.engines[0]?.fake.containers.exit('web', 3);
    end();
    expect(await text(response)).toBe('{"StatusCode":3}\n');
    expect(JSON.parse((await send({ port, path: '/containers/json?all=1' })).body)).toMatchObject([
      { State: 'exited' },
    ]);
  });

  it('knows that a container has stopped before the client does', async () => {
    answer = (_, response) => {
      world.engines[0]?.fake.containers.exit('web', 137);
      response.writeHead(204).end();
    };
    expect(await send({ port, method: 'POST', path: '/containers/web/stop' })).toEqual({ status: 204, body: '' });
    expect(JSON.parse((await send({ port, path: '/containers/json' })).body)).toEqual([]);
  });

  it('forwards the end of the input while output continues', async () => {
    const seen: string[] = [];
    engine.on('upgrade', (request: IncomingMessage, socket: Socket, head: Buffer) => {
      socket.write('HTTP/1.1 101 UPGRADED\r\nConnection: Upgrade\r\nUpgrade: tcp\r\n\r\n');
      socket.unshift(head);
      void text(socket.iterator({ destroyOnReturn: false })).then((typed) => {
        seen.push(request.url ?? '', typed);
        socket.write('still ');
        setImmediate(() => socket.end('there'));
      });
    });
    const request = httpRequest({
      port,
      method: 'POST',
      path: '/v1.40/containers/web/attach?stdin=1',
      headers: UPGRADE,
    });
    const [, socket, head] = (await once(request.end(), 'upgrade')) as [IncomingMessage, Socket, Buffer];
    socket.unshift(head);
    socket.end('typed');
    expect(await text(socket)).toBe('still there');
    const [id = ''] = world.engines[0]?.view.containers.keys() ?? [];
    expect(seen).toEqual([`/v1.40/containers/${id}/attach?stdin=1`, 'typed']);
  });

  it('accepts an image of any size, and reports progress meanwhile', async () => {
    const length = 40 * 2 ** 20;
    Object.assign(world.cluster, {
      async *spreadImage(
        _path: string,
        _query: unknown,
        archive: AsyncIterable<Uint8Array>,
      ): AsyncGenerator<ProgressLine> {
        yield { status: 'begun' };
        let seen = 0;
        for await (const chunk of archive) seen += chunk.length;
        yield { status: String(seen) };
      },
    });
    const request = httpRequest({ port, method: 'POST', path: '/images/load' });
    request.write('x');
    const [response] = (await once(request, 'response')) as [IncomingMessage];
    expect(String((await once(response, 'data'))[0])).toBe('{"status":"begun"}\n');
    for (let sent = 0; sent < 40; sent++) if (!request.write(Buffer.alloc(2 ** 20))) await once(request, 'drain');
    request.end();
    expect(await text(response)).toBe(`{"status":"${length + 1}"}\n`);
  });

  it('says in plain text that an engine does not answer', async () => {
    engine.close();
    engine.closeAllConnections();
    const { status, body } = await send({ port, path: '/containers/web/top' });
    expect(status).toBe(500);
    expect(body).toMatch(/^cannot reach the Docker Engine at tcp:\/\/localhost:\d+: .*ECONNREFUSED.*\n$/);
  });
});

it('a replica answers /info itself, even on a connection that it forwarded to the primary', async () => {
  await startEngine();
  const port = await serveReplica();
  const agent = new Agent({ keepAlive: true, maxSockets: 1 });
  const role = async (): Promise<unknown> => {
    const { body } = await send({ port, agent, path: '/info' });
    return (JSON.parse(body) as { readonly SystemStatus: readonly unknown[] }).SystemStatus[0];
  };
  expect(await role()).toEqual(['Role', 'replica']);
  expect(JSON.parse((await send({ port, agent, path: '/containers/json' })).body)).toHaveLength(1);
  expect(await role()).toEqual(['Role', 'replica']);
  agent.destroy();
});

it('a replica uses TLS with clients, the primary and engines', async () => {
  const root = await TestRoot.create();
  const identity = await root.issue({ nodeId: 'localhost', role: 'swarm-manager', clusterId: 'c' });
  const tls = { ca: root.pem, cert: identity.certificatePem, key: identity.privateKeyPem };
  await startEngine(tls);
  answer = (_, response) => response.end('{"Titles":[]}');
  const port = await serveReplica(tls);
  const request = httpsRequest({ ...tls, host: 'localhost', port, path: '/containers/web/top' }).end();
  const [response] = (await once(request, 'response')) as [IncomingMessage];
  expect(await text(response)).toBe('{"Titles":[]}');
  const stranger = httpsRequest({ ca: root.pem, host: 'localhost', port, path: '/_ping' }).end();
  await expect(once(stranger, 'response')).rejects.toThrow();
});

describe('the listen addresses', () => {
  let directory: string;
  beforeEach(async () => {
    await startEngine();
    directory = mkdtempSync(join(tmpdir(), 'classic-server-'));
  });
  afterEach(() => rmSync(directory, { recursive: true }));

  it('are all served, and a unix socket only for its owner', async () => {
    const path = join(directory, 'swarm.sock');
    const { port } = await serve({ addresses: [{ kind: 'unix', path }, LOOPBACK] });
    expect(statSync(path).mode & 0o777).toBe(0o600);
    for (const way of [{ socketPath: path }, { port }]) {
      expect(await send({ ...way, path: '/_ping' })).toEqual({ status: 200, body: 'OK' });
    }
  });

  it('are all closed if one of them is in use', async () => {
    const path = join(directory, 'swarm.sock');
    const { port } = await serve();
    const refused = serve({
      addresses: [
        { kind: 'unix', path },
        { ...LOOPBACK, port },
      ],
    });
    await expect(refused).rejects.toMatchObject({ code: Code.FAILED_PRECONDITION });
    await expect(send({ socketPath: path, path: '/_ping' })).rejects.toThrow();
  });

  it('explain that an engine may have the port of Docker', async () => {
    // A loopback address that no other program uses.
    const docker = { kind: 'tcp', host: '127.23.75.1', port: 2375 } as const;
    await serve({ addresses: [docker] });
    await expect(serve({ addresses: [docker] })).rejects.toThrow(
      /is already in use: .*: is Docker already running on this machine\? Try using a different port$/,
    );
  });
});
