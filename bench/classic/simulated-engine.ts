import { randomBytes } from 'node:crypto';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import { json } from 'node:stream/consumers';

/**
 * A Docker Engine that creates containers as fast as a real one, but only waits meanwhile, as if it ran on a machine of
 * its own. Arguments: its name, its port, its Unix socket, how long a creation takes, and how long after it the next
 * one may start, both in milliseconds.
 */
const [name = '', port = '', socketPath = '', creationMs = '', intervalMs = ''] = process.argv.slice(2);

const API_VERSION = '1.41';
const IMAGE = { Id: `sha256:${'0'.repeat(64)}`, RepoTags: ['empty:latest'], ParentId: '', Created: 1, Size: 0 };
const NEVER = '0001-01-01T00:00:00Z';

interface CreateBody {
  readonly Image: string;
  readonly Labels?: Readonly<Record<string, string>>;
}

interface Container extends CreateBody {
  readonly id: string;
  readonly name: string;
}

const containers = new Map<string, Container>();
const listeners = new Set<ServerResponse>();
let nextStartMs = 0;

/** The answers to `GET` requests, by path. */
const ANSWERS: Readonly<Record<string, (query: URLSearchParams) => unknown>> = {
  '/_ping': () => 'OK',
  '/version': () => ({ Version: '20.10.24', ApiVersion: API_VERSION, MinAPIVersion: '1.12' }),
  '/info': () => ({ ID: name, Name: name, NCPU: 2, MemTotal: 2 ** 32, OSType: 'linux', SystemTime: new Date() }),
  '/images/json': () => [IMAGE],
  [`/images/${encodeURIComponent(IMAGE.Id)}/json`]: () => IMAGE,
  '/networks': () => [{ Id: `bridge of ${name}`, Name: 'bridge', Driver: 'bridge', Scope: 'local' }],
  '/volumes': () => ({ Volumes: [] }),
  '/containers/json': (query) => {
    const { id } = JSON.parse(query.get('filters') ?? '{}') as { readonly id?: readonly string[] };
    const listed = id === undefined ? [...containers.values()] : id.flatMap((one) => containers.get(one) ?? []);
    return listed.map(summaryOf);
  },
};

function summaryOf({ id, name, Image, Labels = {} }: Container): object {
  const state = { State: 'created', Status: 'Created', Created: 1, Ports: [] };
  return { Id: id, Names: [`/${name}`], Image, ImageID: IMAGE.Id, Command: 'none', Labels, ...state };
}

function detailsOf({ id, name, ...config }: Container): object {
  const State = { Status: 'created', Running: false, ExitCode: 0, StartedAt: NEVER, FinishedAt: NEVER };
  return { Id: id, Name: `/${name}`, State, Config: config, HostConfig: {}, NetworkSettings: {} };
}

async function create(request: IncomingMessage, query: URLSearchParams): Promise<object> {
  const body = (await json(request)) as CreateBody;
  const startMs = Math.max(performance.now(), nextStartMs);
  nextStartMs = startMs + Number(intervalMs);
  await new Promise((resolve) => setTimeout(resolve, startMs + Number(creationMs) - performance.now()));
  const container = { ...body, id: randomBytes(32).toString('hex'), name: query.get('name') ?? '' };
  containers.set(container.id, container);
  const Actor = { ID: container.id, Attributes: { ...body.Labels, image: body.Image, name: container.name } };
  const event = JSON.stringify({ Type: 'container', Action: 'create', Actor });
  const micros = Math.floor((performance.timeOrigin + performance.now()) * 1000);
  for (const listener of listeners) listener.write(`${event.slice(0, -1)},"timeNano":${micros}000}\n`);
  return { Id: container.id, Warnings: [] };
}

function follow(query: URLSearchParams, response: ServerResponse): void {
  response.writeHead(200, { 'Api-Version': API_VERSION }).flushHeaders();
  if (query.has('until')) {
    response.end();
    return;
  }
  listeners.add(response);
  response.on('close', () => listeners.delete(response));
}

async function serve(request: IncomingMessage, response: ServerResponse): Promise<void> {
  const { pathname, searchParams: query } = new URL(request.url ?? '/', 'http://engine');
  const path = pathname.replace(/^\/v[\d.]+/, '');
  if (path === '/events') {
    follow(query, response);
    return;
  }
  const [, id = ''] = /^\/containers\/(\w+)\/json$/.exec(path) ?? [];
  const container = containers.get(id);
  let answer: unknown;
  if (path === '/containers/create') answer = await create(request, query);
  else answer = container === undefined ? ANSWERS[path]?.(query) : detailsOf(container);
  const status = answer === undefined ? 404 : 200;
  const text = typeof answer === 'string' ? answer : JSON.stringify(answer ?? { message: `no ${path}` });
  response.writeHead(status, { 'Api-Version': API_VERSION, 'Content-Length': Buffer.byteLength(text) }).end(text);
}

for (const address of [{ path: socketPath }, { host: '127.0.0.1', port: Number(port) }]) {
  createServer({ keepAliveTimeout: 60_000 }, (request, response) => void serve(request, response)).listen(address);
}
