import { onTestFinished, vi } from 'vitest';

import { AsyncQueue, Code, SwarmError } from '../../../src/base/index.js';
import { DockerClient, type EngineRequest } from '../../../src/platform/docker-client/index.js';
import { Tally } from './tally.js';

export const DATA_DIR = '/quiet-engine';

const EVENTS_MAX = 1_000;

const INFO = { Name: 'quiet', OSType: 'linux', NCPU: 4, MemTotal: 2 ** 33, DockerRootDir: DATA_DIR, Plugins: {} };

interface Container {
  readonly name: string;
  readonly pid: number;
  readonly labels: object;
  isRunning: boolean;
}

/** A Docker Engine in memory, whose containers never print a line or end. It answers every client during one test. */
export class QuietEngine {
  readonly requests = new Tally('requests to the engine');
  followedLogs = 0;
  readonly #containers = new Map<string, Container>();
  readonly #eventStreams: AsyncQueue<Buffer>[] = [];

  constructor() {
    const { prototype } = DockerClient;
    const spies = [
      vi.spyOn(prototype, 'newestVersion').mockResolvedValue('1.51'),
      vi.spyOn(prototype, 'json').mockImplementation(async (request) => this.#answer(request)),
      vi.spyOn(prototype, 'open').mockImplementation(async (request, signal) => this.#stream(request, signal)),
    ];
    onTestFinished(() => spies.forEach((spy) => spy.mockRestore()));
  }

  get running(): readonly Container[] {
    return [...this.#containers.values()].filter(({ isRunning }) => isRunning);
  }

  #answer(request: EngineRequest): unknown {
    const { path, query, body } = request;
    this.#count(request);
    if (path === '/info') return INFO;
    if (path === '/containers/json') return this.running.map(listed);
    if (path === '/plugins' || path === '/images/json' || path === '/networks') return [];
    if (path === '/containers/create') {
      const name = String(query?.['name']);
      const { Labels: labels } = body as { readonly Labels: object };
      this.#containers.set(name, { name, labels, pid: this.#containers.size + 1, isRunning: false });
      return { Id: name };
    }
    const [, kind, name = '', action] = path.split('/');
    if (kind === 'images') return { Id: 'sha256:1', Config: {} };
    if (kind !== 'containers') return {};
    const container = this.#containers.get(name);
    if (container === undefined) throw new SwarmError(Code.NOT_FOUND, `No such container: ${name}`);
    if (action === 'start') this.#start(container);
    return inspected(container);
  }

  #stream(request: EngineRequest, signal: AbortSignal): AsyncIterable<Buffer> {
    this.#count(request);
    const chunks = new AsyncQueue<Buffer>(EVENTS_MAX);
    if (request.path === '/events') this.#eventStreams.push(chunks);
    else if (request.query?.['follow'] === true) this.followedLogs++;
    else chunks.close();
    return chunks.iterate(signal);
  }

  #start(container: Container): void {
    const { name } = container;
    const event = { Type: 'container', Action: 'start', Actor: { ID: name, Attributes: { name } } };
    container.isRunning = true;
    for (const stream of this.#eventStreams) stream.push(Buffer.from(`${JSON.stringify(event)}\n`));
  }

  #count({ method, path }: EngineRequest): void {
    this.requests.add(`${method} ${path.replace(/^(\/\w+)\/.+\//, '$1/NAME/')}`);
  }
}

function listed({ name, labels }: Container): object {
  return { Id: name, Names: [`/${name}`], Image: 'image', State: 'running', Labels: labels, Mounts: [] };
}

function inspected({ name, pid, labels, isRunning }: Container): object {
  return {
    Id: name,
    State: { Status: isRunning ? 'running' : 'created', Pid: pid, ExitCode: 0 },
    Config: { Labels: labels },
    HostConfig: { Runtime: 'runc', LogConfig: { Type: 'json-file' } },
  };
}
