// A Traefik for simulated clusters. It loads the routes files that agents write, takes turns by their weights, and
// counts requests as the real one does. The tasks' answers come from a function.
import { vi } from 'vitest';

import { TaskState, taskState, type Task } from '../../../src/api/index.js';
import { NEVER, sleep } from '../../../src/base/index.js';
import { DURATION_BOUNDS } from '../../../src/features/proxy/model/request-counts.js';
import { METRICS_URL } from '../../../src/features/proxy/model/traefik-monitoring.js';
import type { SimCluster } from '../../../src/sim/cluster.js';
import { SimController, SimExecutor } from '../../../src/sim/executor.js';
import { by } from '../../../src/store/index.js';
import { imageOf } from '../harness/operated-swarm.js';

const RELOAD_MS = 400;
const BAD_GATEWAY = 502;

export interface Answer {
  readonly status: number;
  readonly seconds?: number;
}

/** What a running task answers to a client's request, or to a URL check. */
export type Application = (task: Task, isCheck: boolean) => Answer;

interface TraefikService {
  readonly loadBalancer?: { readonly servers?: readonly { readonly url: string }[] };
  readonly weighted?: { readonly services: readonly { readonly name: string; readonly weight: number }[] };
}

interface RoutesFile {
  readonly routers: Readonly<Record<string, { readonly rule: string; readonly service: string }>>;
  readonly services?: Readonly<Record<string, TraefikService>>;
  readonly middlewares: { readonly status: { readonly plugin: { readonly answers: { readonly version: string } } } };
}

export class SimulatedTraefik {
  application: Application = () => ({ status: 200 });
  /** Whether a virtual address leads to a task. Its node may let it in before the leader hears that it runs. */
  isReached = (task: Task): boolean => taskState(task) === TaskState.RUNNING;
  /** How long a URL check is on its way, as when its connection is retried until a task listens. */
  checkDelayMs = 0;
  readonly #proxies = new Map<string, Proxy>();
  #turn = 0;

  /** Call it before the cluster's first node starts, and restore the mocks after the test. */
  constructor(private readonly cluster: SimCluster) {
    const begin = (task: Task): Proxy => {
      const send = (url: string, isCheck: boolean): Answer => this.#answer(url, isCheck);
      const proxy = this.#proxies.get(task.id) ?? new Proxy(cluster, send, () => this.checkDelayMs);
      this.#proxies.set(task.id, proxy);
      return proxy;
    };
    vi.spyOn(SimExecutor.prototype, 'controller').mockImplementation(function (this: SimExecutor, task, dependencies) {
      const controller = new SimController(task, dependencies, this);
      return imageOf(task.spec).startsWith('traefik') ? Object.assign(controller, begin(task).operations) : controller;
    });
  }

  /** Sends a client's request for a host name. The proxies take turns. */
  request(host: string): Answer {
    const proxies = [...this.#proxies.values()];
    return proxies[this.#turn++ % proxies.length]?.request(host) ?? { status: BAD_GATEWAY };
  }

  /** A task's address that is no longer live leads to another task, as the nodes' guards and virtual addresses do. */
  #answer(url: string, isCheck: boolean): Answer {
    const prefix = `${new URL(url).hostname}/`;
    const hasAddress = ({ networks }: Task): boolean =>
      networks.some(({ addresses }) => addresses.some((address) => address.startsWith(prefix)));
    const { leader, serving } = this.cluster;
    const task = (leader ?? serving[0])?.life?.node.store()?.view((tx) => {
      const all = tx.find('task', by.all());
      const running = all.filter(
        (one) => taskState(one) === TaskState.RUNNING && one.desiredState === TaskState.RUNNING,
      );
      const serviceId =
        all.find(hasAddress)?.serviceId ??
        tx
          .find('service', by.all())
          .find(({ endpoint }) => endpoint?.virtualIps.some(({ addr }) => addr.startsWith(prefix)))?.id;
      // A virtual address lets go of a task only while that stops.
      const reached = all.some(hasAddress) ? running : all.filter(this.isReached);
      const others = reached.filter((one) => one.serviceId === serviceId);
      return running.find(hasAddress) ?? others[this.#turn % others.length];
    });
    return task === undefined ? { status: BAD_GATEWAY } : this.application(task, isCheck);
  }
}

class Proxy {
  #loaded: RoutesFile | undefined;
  #written: readonly { readonly file: RoutesFile; readonly atMs: number }[] = [];
  /** By the name of a server or a child: when it is next in turn. A reload starts them again. */
  readonly #deadlines = new Map<string, number>();
  readonly #series = new Map<string, number>();

  constructor(
    private readonly cluster: SimCluster,
    private readonly send: (url: string, isCheck: boolean) => Answer,
    private readonly checkDelayMs: () => number,
  ) {}

  readonly operations = {
    writeRoutes: async (text: string): Promise<void> => {
      const { http: file } = JSON.parse(text) as { readonly http: RoutesFile };
      this.#written = [...this.#written, { file, atMs: this.cluster.clock.monotonicMs() + RELOAD_MS }];
    },
    guardUpstreams: async <T>(wanted: readonly T[]): Promise<readonly T[]> => wanted,
    access: ({ value }: { readonly value?: unknown }) => this.#output((value as { command: string[] }).command),
  };

  request(host: string): Answer {
    const routers = Object.entries(this.#file()?.routers ?? {});
    const [name, router] = routers.findLast(([key, { rule }]) => key.startsWith('http') && rule.includes(host)) ?? [];
    if (router === undefined) return { status: 404 };
    const answer = this.#forward(router.service, false);
    this.#count('router', `router="${name}@file"`, answer);
    return answer;
  }

  async *#output(command: readonly string[]) {
    const delayMs = command.some((word) => word.includes('/check?')) ? this.checkDelayMs() : 0;
    if (delayMs > 0) await sleep(this.cluster.clock, delayMs, NEVER);
    const lines = command.filter((word) => word.startsWith('http:')).flatMap((url) => this.#linesAt(url));
    yield { case: 'data', value: Buffer.from(lines.join('\n')) } as const;
  }

  #linesAt(url: string): readonly string[] {
    if (url === METRICS_URL) return ['# HELP', ...[...this.#series].map(([series, value]) => `${series} ${value}`)];
    const backends = new URL(url).searchParams.getAll('backend');
    if (backends.length === 0) return [this.#file()?.middlewares.status.plugin.answers.version ?? ''];
    return backends.map((backend, at) => {
      const router = Object.values(this.#file()?.routers ?? {}).find(({ rule }) => rule.includes(`\`${backend}\``));
      return `${at} ${router === undefined ? 0 : this.#forward(router.service, true).status}`;
    });
  }

  #file(): RoutesFile | undefined {
    const due = this.#written.filter(({ atMs }) => atMs <= this.cluster.clock.monotonicMs());
    this.#written = this.#written.slice(due.length);
    if (due.length > 0) this.#deadlines.clear();
    return (this.#loaded = due.at(-1)?.file ?? this.#loaded);
  }

  #forward(name: string, isCheck: boolean): Answer {
    const { weighted, loadBalancer } = this.#loaded?.services?.[name] ?? {};
    if (weighted !== undefined) return this.#forward(this.#next(name, weighted.services) ?? '', isCheck);
    const url = this.#next(name, loadBalancer?.servers?.map((server) => ({ name: server.url, weight: 1 })) ?? []);
    const answer = url === undefined ? { status: 503 } : this.send(url, isCheck);
    this.#count('service', `service="${name}@file"`, answer);
    return answer;
  }

  /** Traefik's scheduling: the earliest deadline is next, and then waits for the inverse of its weight. */
  #next(service: string, choices: readonly { readonly name: string; readonly weight: number }[]): string | undefined {
    const [next] = choices
      .map((one) => ({ ...one, deadline: this.#deadlines.get(`${service} ${one.name}`) ?? 1 / one.weight }))
      .sort((a, b) => a.deadline - b.deadline);
    if (next !== undefined) this.#deadlines.set(`${service} ${next.name}`, next.deadline + 1 / next.weight);
    return next?.name;
  }

  #count(kind: string, label: string, { status, seconds = 0.005 }: Answer): void {
    const labels = `code="${status % 1_000}",${label}`;
    const buckets = [...DURATION_BOUNDS.filter((bound) => seconds <= bound), '+Inf'];
    for (const suffix of [`count{${labels}}`, ...buckets.map((bound) => `bucket{${labels},le="${bound}"}`)]) {
      const series = `traefik_${kind}_request_duration_seconds_${suffix}`;
      this.#series.set(series, (this.#series.get(series) ?? 0) + 1);
    }
  }
}
