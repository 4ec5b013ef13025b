import { createHash } from 'node:crypto';

import type { Clock } from '../../base/index.js';
import { unreachable } from '../../platform/docker-client/engine-error.js';
import type { EngineApi, EngineCall } from '../model/index.js';
import { FakeContainers } from './fake-containers.test-helper.js';
import { FakeEvents } from './fake-events.test-helper.js';
import { FakeImages } from './fake-images.test-helper.js';
import { FakeNetworks } from './fake-networks.test-helper.js';
import { refuse, type FakeRoute, type FakeWorld } from './fake-route.test-helper.js';
import { FakeVolumes } from './fake-volumes.test-helper.js';

/** All engines start with the same image. */
const BUSYBOX_ID = `sha256:${'b5'.repeat(32)}`;

export interface FakeEngineOptions {
  readonly clock: Clock;
  readonly name?: string;
  /** As `key=value`. */
  readonly labels?: readonly string[];
  readonly cpus?: number;
  readonly memoryBytes?: number;
  readonly version?: string;
  readonly apiVersion?: string;
}

/**
 * An in-memory Docker Engine for tests, with the API of a real one:
 *
 *     const engine = new FakeEngine({ clock, name: 'n1' });         // has the image busybox:latest
 *     const id = engine.containers.run('web', { Image: 'busybox' });  // created on the engine, without the manager
 *     const api = engine.connect('10.0.0.1:2375');                  // an EngineApi for the code under test
 *     engine.stop(); engine.start();                                // refuses connections, comes back
 *     engine.isHanging = true;                                      // accepts requests and never responds
 *     engine.routes.set('GET /info', () => refuse(500, 'no'));      // overrides a response; `*` matches a path segment
 *     engine.calls;                                                 // 'GET /containers/json?all=true', …
 *
 * `containers`, `images`, `networks`, `volumes` and `events` hold its state and may be changed directly.
 */
export class FakeEngine {
  /** As shown by `docker info`; may be changed. */
  readonly info: Record<string, unknown>;
  readonly events: FakeEvents;
  readonly images: FakeImages;
  readonly networks: FakeNetworks;
  readonly volumes: FakeVolumes;
  readonly containers: FakeContainers;
  /** By method and path; the first match responds. */
  readonly routes = new Map<string, FakeRoute>();
  /** All requests received, in order. */
  readonly calls: string[] = [];
  isHanging = false;
  /** How far the engine's clock runs ahead. */
  aheadMs = 0;
  readonly apiVersion: string;
  #isReachable = true;
  #ids = 0;

  constructor(options: FakeEngineOptions) {
    const { clock, name = 'n1', version = '20.10.24' } = options;
    this.apiVersion = options.apiVersion ?? '1.41';
    const own: Clock = {
      nowMs: () => clock.nowMs() + this.aheadMs,
      monotonicMs: () => clock.monotonicMs(),
      setTimer: (delayMs, callback) => clock.setTimer(delayMs, callback),
    };
    this.info = {
      ID: `ID:OF:${name}`,
      Name: name,
      NCPU: options.cpus ?? 2,
      MemTotal: options.memoryBytes ?? 2 * 1024 ** 3,
      Labels: options.labels ?? [],
      Driver: 'overlay2',
      KernelVersion: '5.10.0',
      OperatingSystem: 'Debian GNU/Linux 12 (bookworm)',
      OSType: 'linux',
      Architecture: 'x86_64',
      ServerVersion: version,
    };
    this.events = new FakeEvents(own);
    const world: FakeWorld = { clock: own, events: this.events, newId: () => this.#newId() };
    this.images = new FakeImages(world);
    this.networks = new FakeNetworks(world);
    this.volumes = new FakeVolumes(world);
    this.containers = new FakeContainers(world, this.images, this.networks);
    this.#route('GET /_ping', () => 'OK');
    this.#route('GET /info', () => ({
      ...this.info,
      ...this.containers.counts(),
      Images: this.images.all.size,
      SystemTime: timeText(this.events.nanos()),
    }));
    this.#route('GET /version', () => ({
      Version: this.info['ServerVersion'],
      ApiVersion: this.apiVersion,
      MinAPIVersion: '1.12',
      Os: 'linux',
      Arch: 'amd64',
    }));
    for (const part of [this.containers, this.images, this.networks, this.volumes]) {
      for (const [path, route] of Object.entries(part.routes())) this.#route(path, route);
    }
    this.images.add('busybox:latest', {}, BUSYBOX_ID);
  }

  get isReachable(): boolean {
    return this.#isReachable;
  }

  /** Simulates a killed engine: connections break and containers stop. */
  stop(): void {
    this.#isReachable = false;
    this.events.breakStreams();
    this.events.forget();
    this.containers.stopAll();
  }

  /** Restarts the engine. As with a real one, past events are forgotten and the `bridge` network is a new one. */
  start(): void {
    this.#isReachable = true;
    this.networks.renewBridge();
  }

  /** A client for the engine at this address. */
  connect(addr: string): EngineApi {
    return {
      text: `tcp://${addr}`,
      newestVersion: async (signal) => {
        await this.#arrive('GET /_ping', signal);
        return this.apiVersion;
      },
      json: async <T>(call: EngineCall, signal: AbortSignal) => {
        const answer = await this.#answer(call, signal);
        return (answer === undefined ? undefined : JSON.parse(JSON.stringify(answer))) as T;
      },
      open: async (call, signal) => {
        if (call.path === '/events') {
          await this.#arrive(textOf(call), signal);
          return this.events.stream(new URLSearchParams(queryOf(call)), signal);
        }
        const answer = await this.#answer(call, signal);
        return bytesOf(answer);
      },
      close: () => undefined,
    };
  }

  #newId(): string {
    return createHash('sha256')
      .update(`${String(this.info['Name'])} ${this.#ids++}`)
      .digest('hex');
  }

  #route(path: string, route: FakeRoute): void {
    this.routes.set(path, route);
  }

  async #answer(call: EngineCall, signal: AbortSignal): Promise<unknown> {
    await this.#arrive(textOf(call), signal);
    const parts = call.path.split('/').slice(1);
    for (const [pattern, route] of this.routes) {
      const found = match(pattern, call.method, parts);
      if (found === undefined) continue;
      const body = await bodyOf(call.body);
      return route({ parts: found, query: new URLSearchParams(queryOf(call)), headers: call.headers ?? {}, body });
    }
    return refuse(404, 'page not found');
  }

  async #arrive(call: string, signal: AbortSignal): Promise<void> {
    await Promise.resolve();
    signal.throwIfAborted();
    if (!this.#isReachable) throw unreachable(`tcp://${String(this.info['Name'])}`, new Error('connect ECONNREFUSED'));
    this.calls.push(call);
    if (!this.isHanging) return;
    await new Promise((_, reject) => {
      signal.addEventListener('abort', () => reject(signal.reason as Error), { once: true });
    });
  }
}

/** In the engines' format, to the nanosecond. */
function timeText(nanos: bigint): string {
  const fraction = String(nanos % 1_000_000_000n).padStart(9, '0');
  return new Date(Number(nanos / 1_000_000_000n) * 1000).toISOString().replace('000Z', `${fraction}Z`);
}

/** The path segments that match a `*` of the pattern, decoded. */
function match(pattern: string, method: string, parts: readonly string[]): readonly string[] | undefined {
  const [wantedMethod, path = ''] = pattern.split(' ');
  const wanted = path.split('/').slice(1);
  if (wantedMethod !== method || wanted.length !== parts.length) return undefined;
  const isSame = wanted.every((part, at) => part === '*' || part === parts[at]);
  return isSame ? parts.filter((_, at) => wanted[at] === '*').map(decodeURIComponent) : undefined;
}

function queryOf(call: EngineCall): Record<string, string> {
  const given = Object.entries(call.query ?? {}).filter(([, value]) => value !== undefined);
  return Object.fromEntries(given.map(([name, value]) => [name, String(value)]));
}

function textOf(call: EngineCall): string {
  const query = decodeURIComponent(new URLSearchParams(queryOf(call)).toString());
  return `${call.method} ${call.path}${query === '' ? '' : `?${query}`}`;
}

async function bodyOf(body: unknown): Promise<unknown> {
  if (typeof body !== 'object' || body === null) return body;
  if (!(Symbol.asyncIterator in body)) return body instanceof Uint8Array ? body : JSON.parse(JSON.stringify(body));
  const chunks: Uint8Array[] = [];
  for await (const chunk of body as AsyncIterable<Uint8Array>) chunks.push(chunk);
  return Buffer.concat(chunks);
}

/** Lists are sent as JSON lines, like the progress of a pull. */
async function* bytesOf(answer: unknown): AsyncGenerator<Uint8Array, void, undefined> {
  await Promise.resolve();
  if (answer instanceof Uint8Array) yield answer;
  else if (Array.isArray(answer)) for (const line of answer) yield Buffer.from(`${JSON.stringify(line)}\n`);
  else if (answer !== undefined) yield Buffer.from(JSON.stringify(answer));
}
