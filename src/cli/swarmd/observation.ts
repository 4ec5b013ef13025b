import { sleep, splitHostPort, type Clock } from '../../base/index.js';
import { blameOn } from '../../daemon/flag-error.js';
import type { HttpResponse, IncomingRequest } from '../../engine-api/index.js';
import {
  EXPOSITION_TYPE,
  gauge,
  loopDelayReadings,
  renderReadings,
  type Reading,
} from '../../manager/metrics/index.js';
import type { Node } from '../../node/index.js';
import { collectProcessMetrics, cpuProfile, EventLoopDelay, HttpServer } from '../../platform/index.js';
import { PRODUCT_VERSION } from '../../platform/product.js';
import { DebugPages } from './debug-pages.js';

/** Flags with secret values. */
const SECRET_FLAG = /^--(?:join-token|unlock-key|restore-key)(=|$)/;

/** Resolution of the event loop delays in the metrics. */
const METRICS_RESOLUTION_MS = 10;

/** Flags for metrics and debug pages. */
export interface ObservationFlags {
  readonly listenMetrics?: string;
  readonly listenDebug?: string;
}

/** The servers for metrics and debug pages. They do not affect the node. */
export class Observation implements AsyncDisposable {
  #node: Node | undefined;
  readonly #ready = Promise.withResolvers<void>();
  readonly #servers: HttpServer[] = [];
  readonly #clock: Clock;
  #loopSampling: Disposable | undefined;

  private constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** The running node, if there is one. */
  get node(): Node | undefined {
    return this.#node;
  }

  set node(node: Node | undefined) {
    this.#node = node;
    node?.ready.then(this.#ready.resolve, () => undefined);
  }

  /** Resolves when a node is ready for the first time. */
  get ready(): Promise<void> {
    return this.#ready.promise;
  }

  /** Starts the servers in the flags. If an address is in use, it throws an error that names the flag. */
  static async open(flags: ObservationFlags, { clock }: { readonly clock: Clock }): Promise<Observation> {
    const observation = new Observation(clock);
    try {
      await observation.#listen(flags);
      return observation;
    } catch (error) {
      await observation[Symbol.asyncDispose]();
      throw error;
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#loopSampling?.[Symbol.dispose]();
    await Promise.all(this.#servers.splice(0).map((server) => server.close()));
  }

  async #listen({ listenMetrics, listenDebug }: ObservationFlags): Promise<void> {
    if (listenMetrics !== undefined) {
      const ofProcess = await collectProcessMetrics();
      const loopDelay = new EventLoopDelay(METRICS_RESOLUTION_MS);
      this.#loopSampling = loopDelay.start();
      const render = async (): Promise<string> =>
        renderReadings([...this.#readings(), ...loopDelayReadings(loopDelay)]) + (await ofProcess());
      await this.#serve('--listen-metrics', listenMetrics, (request) => metricsPage(request, render));
    }
    if (listenDebug !== undefined) {
      const pages = new DebugPages({
        commandLine: () => publicArguments(process.argv),
        process: processFigures,
        state: () => this.#state(),
        profile: (durationMs, signal) => cpuProfile(sleep(this.#clock, durationMs, signal)),
      });
      await this.#serve('--listen-debug', listenDebug, (request) => pages.handle(request));
    }
  }

  async #serve(flag: string, addr: string, handle: (request: IncomingRequest) => Promise<HttpResponse>): Promise<void> {
    const { host, port } = splitHostPort(addr);
    const address = { kind: 'tcp', host: host === '' ? '::' : host, port } as const;
    this.#servers.push(await HttpServer.listen(address, { handle }).catch(blameOn(flag)));
  }

  #readings(): readonly Reading[] {
    const build = { version: PRODUCT_VERSION, nodejs_version: process.versions.node };
    const ofNode = this.node?.readings() ?? [gauge('swarm_node_manager', 'Whether this node is a manager or not', 0)];
    return [gauge('swarm_build_info', 'Which program this is.', 1, build), ...ofNode];
  }

  #state(): Readonly<Record<string, unknown>> {
    const readings = this.node?.readings() ?? [];
    const counters = readings.map(({ name, suffix = '', labels, value }) => [name + suffix + labelled(labels), value]);
    return {
      version: PRODUCT_VERSION,
      node: this.node?.view() ?? null,
      raft: this.node?.group()?.status() ?? null,
      readings: Object.fromEntries(counters) as Record<string, number>,
    };
  }
}

export async function metricsPage(
  { method, path }: Pick<IncomingRequest, 'method' | 'path'>,
  render: () => Promise<string>,
): Promise<HttpResponse> {
  if (path !== '/metrics') return { status: 404, body: 'the metrics are at /metrics\n' };
  if (method !== 'GET' && method !== 'HEAD') return { status: 405, body: 'only GET is allowed\n' };
  return { status: 200, headers: { 'Content-Type': EXPOSITION_TYPE }, body: await render() };
}

/** Hides the values of secret flags in a command line. */
export function publicArguments(given: readonly string[]): readonly string[] {
  return given.map((argument, at) => {
    if (SECRET_FLAG.test(given[at - 1] ?? '') && !(given[at - 1] ?? '').includes('=')) return '…';
    return SECRET_FLAG.test(argument) ? argument.replace(/=.*$/, '=…') : argument;
  });
}

function labelled(labels: Reading['labels']): string {
  const pairs = Object.entries(labels).map(([key, value]) => `${key}=${value}`);
  return pairs.length === 0 ? '' : `{${pairs.join(',')}}`;
}

function processFigures(): Readonly<Record<string, unknown>> {
  const { pid, versions, execArgv } = process;
  return {
    pid,
    versions,
    execArgv,
    uptimeSeconds: process.uptime(),
    memory: process.memoryUsage(),
    cpuMicroseconds: process.cpuUsage(),
    resources: process.resourceUsage(),
    active: counted(process.getActiveResourcesInfo()),
  };
}

function counted(names: readonly string[]): Readonly<Record<string, number>> {
  const counts: Record<string, number> = {};
  for (const name of names) counts[name] = (counts[name] ?? 0) + 1;
  return counts;
}
