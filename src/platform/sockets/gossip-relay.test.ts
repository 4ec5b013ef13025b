import { create } from '@bufbuild/protobuf';
import { once } from 'node:events';
import { connect, createServer, type AddressInfo, type Server, type Socket } from 'node:net';
import { setImmediate } from 'node:timers/promises';
import { afterEach, beforeEach, expect, it } from 'vitest';

import { NodeSchema, NodeStatus_State, type Node } from '../../api/index.js';
import { SILENT_LOGGER } from '../../base/index.js';
import type { NodeView } from '../../node/index.js';
import { SeededRandom, SimClock } from '../../sim/index.js';
import { MemoryStore } from '../../store/index.js';
import { GossipRelay } from './gossip-relay.js';

const MANAGER = '127.0.0.1';

let port: number;
let store: MemoryStore | undefined;
let stop: AbortController;
let running: Promise<void>;
let engines: { server: Server; callers: Socket[] }[];
const listeners = new Set<() => void>();

/** An engine that answers with its name and the received text. */
async function engine(host: string): Promise<void> {
  const callers: Socket[] = [];
  const server = createServer({ allowHalfOpen: true }, (caller) => {
    callers.push(caller);
    caller.on('data', (data) => caller.end(`${host} heard ${data.toString()}`));
    caller.on('error', () => undefined);
  });
  server.listen({ host, port });
  await once(server, 'listening');
  engines.push({ server, callers });
}

function node(id: string, addr: string, changes: Partial<Node> = {}): Node {
  return {
    ...create(NodeSchema, {
      id,
      status: { state: NodeStatus_State.READY, addr },
      description: { engine: { plugins: [{ type: 'Network', name: 'overlay' }] } },
    }),
    ...changes,
  };
}

async function put(...nodes: readonly Node[]): Promise<void> {
  await store?.update((tx) => {
    for (const each of nodes) tx.create('node', each);
  });
}

async function listens(): Promise<boolean> {
  const socket = connect({ host: MANAGER, port });
  const connected = new Promise<boolean>((resolve) => {
    socket.once('connect', () => resolve(true)).once('error', () => resolve(false));
  });
  const answer = await connected;
  socket.destroy();
  return answer;
}

/** Sends a message through the relay from this local address. Returns the answer; undefined if there is none. */
async function call(localAddress = '127.0.0.9'): Promise<string | undefined> {
  const socket = connect({ host: MANAGER, port, localAddress, allowHalfOpen: true });
  let heard = '';
  socket.on('data', (data) => (heard += data.toString()));
  socket.on('error', () => undefined);
  socket.write('hello');
  socket.once('end', () => socket.end());
  await new Promise((resolve) => socket.once('close', resolve));
  return heard === '' ? undefined : heard;
}

beforeEach(async () => {
  const free = createServer().listen({ host: MANAGER, port: 0 });
  await once(free, 'listening');
  port = (free.address() as AddressInfo).port;
  free.close();
  await once(free, 'close');
  store = new MemoryStore({}, { clock: new SimClock() });
  engines = [];
  stop = new AbortController();
  const relay = new GossipRelay(
    { port },
    {
      node: {
        view: () => ({ advertiseAddr: `${MANAGER}:2377` }) as NodeView,
        store: () => store,
        subscribe: (listener) => {
          listeners.add(listener);
          return { [Symbol.dispose]: () => void listeners.delete(listener) };
        },
      },
      random: new SeededRandom(1),
      log: SILENT_LOGGER,
    },
  );
  running = relay.run(stop.signal);
  while (!(await listens()));
});

afterEach(async () => {
  stop.abort(new Error('the test is over'));
  await running;
  for (const { server, callers } of engines) {
    for (const caller of callers) caller.destroy();
    server.close();
  }
});

it('the relay connects a caller with another engine, in both directions', async () => {
  await engine('127.0.0.2');
  await engine('127.0.0.3');
  await put(node('a', '127.0.0.2'), node('b', '127.0.0.3'));
  for (let times = 0; times < 4; times++) expect(await call('127.0.0.2')).toBe('127.0.0.3 heard hello');
  const heard = new Set(await Promise.all(Array.from({ length: 12 }, () => call())));
  expect(heard).toEqual(new Set(['127.0.0.2 heard hello', '127.0.0.3 heard hello']));
});

it('the relay skips nodes that are down, have no Docker networks or do not answer', async () => {
  await engine('127.0.0.2');
  await put(
    node('down', '127.0.0.4', { status: { ...node('', '').status!, state: NodeStatus_State.DOWN } }),
    node('ours', '127.0.0.5', { description: undefined }),
    node('dead', '127.0.0.6'),
    node('a', '127.0.0.2'),
  );
  for (let times = 0; times < 4; times++) expect(await call()).toBe('127.0.0.2 heard hello');
});

it('the relay closes the connection if there is no other engine', async () => {
  await put(node('a', '127.0.0.9'));
  expect(await call('127.0.0.9')).toBeUndefined();
});

it('listens only while this node is a manager', async () => {
  await engine('127.0.0.2');
  await put(node('a', '127.0.0.2'));
  expect(await call()).toBeDefined();
  const kept = store;
  store = undefined;
  for (const listener of listeners) listener();
  while ((await call()) !== undefined);
  store = kept;
  for (const listener of listeners) listener();
  while ((await call()) === undefined);
});

it('the relay keeps running if its port is in use', async () => {
  const logged = Promise.withResolvers<object>();
  const second = new GossipRelay(
    { port },
    {
      node: {
        view: () => ({ advertiseAddr: `${MANAGER}:1` }) as NodeView,
        store: () => store,
        subscribe: () => ({ [Symbol.dispose]: () => undefined }),
      },
      random: new SeededRandom(1),
      log: { ...SILENT_LOGGER, info: logged.resolve },
    },
  );
  const end = new AbortController();
  const ended = second.run(end.signal);
  expect(await logged.promise).toMatchObject({ err: expect.stringContaining('EADDRINUSE') });
  expect(await Promise.race([ended, setImmediate('running')])).toBe('running');
  end.abort(new Error('enough'));
  await ended;
});
