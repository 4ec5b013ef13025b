import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http';

import { isOlder, type EngineInfo, type VersionRange } from '../../../platform/docker-client/index.js';

/** The API versions from which `/info` has these fields. Source: Docker Engine. */
const INFO_SINCE: Readonly<Record<string, string>> = { Containerd: '1.46', FirewallBackend: '1.49' };

/** Handles a request before the engine does. True means that the request is finished. */
export type Mishap = (request: IncomingMessage, response: ServerResponse) => boolean | Promise<boolean>;

export interface Container {
  status: string;
  readonly labels: object;
  readonly networks: Record<string, object>;
}

/** The parts of an engine that a task needs. Like a real one, it answers by the API version of the request. */
export class FakeEngine {
  readonly containers = new Map<string, Container>();
  readonly images = new Set<string>();
  /** Those of Engine 29.7. */
  versions: VersionRange = { oldest: '1.40', newest: '1.55' };
  /** Further fields of `/info`. */
  info: Partial<EngineInfo> = {};
  /** Answers to `GET /NAME`. */
  lists: Readonly<Record<string, object>> = {};
  /** The `HostConfig` of the newest container. */
  hostConfig: unknown;
  /** Number of containers created so far. */
  made = 0;
  readonly #listeners = new Set<ServerResponse>();
  mishap: Mishap = () => false;
  readonly server: Server = createServer((request, response) => void this.#serve(request, response));

  async #serve(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const body = await bodyOf(request);
    if (await this.mishap(request, response)) return;
    const { pathname, searchParams } = new URL((request.url ?? '').replace(/^\/v[\d.]+/, ''), 'http://engine');
    const answer = (status: number, value: object = {}): void => {
      response.statusCode = status;
      response.end(JSON.stringify(value));
    };
    const [, kind = '', name = '', action = ''] = pathname.split('/');
    const { oldest, newest } = this.versions;
    const version = /^\/v([\d.]+)/.exec(request.url ?? '')?.[1] ?? newest;
    response.setHeader('Api-Version', newest);
    if (isOlder(version, oldest)) answer(400, { message: `client version ${version} is too old` });
    else if (isOlder(newest, version)) answer(400, { message: `client version ${version} is too new` });
    else if (kind === '_ping') response.end('OK');
    else if (kind === 'version') answer(200, { ApiVersion: newest, MinAPIVersion: oldest });
    else if (kind === 'info') answer(200, this.#info(version));
    else if (Object.hasOwn(this.lists, pathname.slice(1))) answer(200, this.lists[pathname.slice(1)]);
    else if (kind === 'plugins') answer(200, []);
    else if (kind === 'events') {
      this.#listeners.add(response);
      response.flushHeaders();
    } else if (kind === 'images') {
      this.images.add(searchParams.get('fromImage') ?? '');
      answer(200);
    } else if (kind === 'networks') {
      if (action === 'connect') this.#container(body['Container']).networks[name] = {};
      answer(201);
    } else if (kind === 'volumes') answer(201);
    else if (name === 'create') {
      if (this.images.size === 0) {
        answer(404, { message: 'No such image' });
        return;
      }
      const networks = { ...(body['NetworkingConfig'] as { EndpointsConfig: Record<string, object> }).EndpointsConfig };
      const labels = body['Labels'] as object;
      this.made++;
      this.hostConfig = body['HostConfig'];
      this.containers.set(searchParams.get('name') ?? '', { status: 'created', labels, networks });
      answer(201);
    } else if (!this.containers.has(name)) answer(404, { message: 'No such container' });
    else if (request.method === 'DELETE') {
      this.containers.delete(name);
      answer(204);
    } else if (action === 'start') {
      this.start(name);
      answer(204);
    } else if (action === 'stop') {
      this.#container(name).status = 'exited';
      answer(204);
    } else if (action === 'json') {
      const { status, labels, networks } = this.#container(name);
      const state = { Status: status, Pid: 1, ExitCode: 0 };
      answer(200, { Id: name, State: state, Config: { Labels: labels }, NetworkSettings: { Networks: networks } });
    } else answer(204);
  }

  /** Like `docker start`. */
  start(name: string): void {
    this.#container(name).status = 'running';
    this.#tell('start', name);
  }

  /** Like `docker rm`. */
  remove(name: string): void {
    this.containers.delete(name);
    this.#tell('destroy', name);
  }

  #info(version: string): object {
    const known = Object.entries(this.info).filter(([field]) => !isOlder(version, INFO_SINCE[field] ?? version));
    return { NCPU: 1, MemTotal: 1, Plugins: {}, ...Object.fromEntries(known) };
  }

  #tell(action: string, name: string): void {
    const event = { Type: 'container', Action: action, Actor: { ID: name, Attributes: { name } } };
    for (const listener of this.#listeners) listener.write(`${JSON.stringify(event)}\n`);
  }

  #container(name: unknown): Container {
    return this.containers.get(name as string) as Container;
  }
}

async function bodyOf(request: IncomingMessage): Promise<Record<string, unknown>> {
  let text = '';
  for await (const chunk of request) text += String(chunk);
  return text === '' ? {} : (JSON.parse(text) as Record<string, unknown>);
}
