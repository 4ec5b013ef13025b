import { words } from '../engines/docker-cli.js';
import { Program } from '../lab/program.js';
import { nodes, tasksOf, type TaskLine } from '../lab/swarm.js';
import { waitFor } from '../lab/wait.js';
import { SCRIPTS } from './application.js';
import { CREATE_SERVICE, WAIT_LIMIT, PUBLISHED_PORT, type Cluster } from './cluster.js';
import type { Host } from './host.js';
import { along, describeFailures, describeRoute, RequestLog, routesOf, timeOf } from './requests.js';
import type { Request, Route } from './requests.js';

/** What differs between the benchmark and the tests. */
export interface Conditions {
  /** On each route. */
  readonly requestsPerSecond: number;
  readonly requestTimeoutMs: number;
  /** How long a program stays away. */
  readonly absenceMs: number;
  /** How long requests are still counted when all is well again. */
  readonly aftermathMs: number;
  /** The dispatcher's heartbeat in scenarios that wait until a node is down. */
  readonly heartbeat: string;
}

/** A route works after so many answers in a row. With one dead task of three, that happens once in 438 tries. */
const ANSWERS_MIN = 15;

/** Requests to a cluster of three hosts, on all routes and without a pause. */
export class Traffic {
  readonly log: RequestLog;
  readonly hosts: readonly [Host, Host, Host];
  readonly routes: readonly Route[];
  readonly #steps: { readonly atMs: number; readonly text: string }[] = [];

  constructor(
    readonly cluster: Cluster,
    readonly conditions: Conditions,
  ) {
    this.log = new RequestLog(cluster.lab.makeDirectory('requests'));
    this.hosts = cluster.hosts as [Host, Host, Host];
    this.routes = routesOf(this.hosts);
  }

  /** Starts a counter outside, and the global service `client` with a counter in each task. */
  async start(): Promise<void> {
    const { lab, docker, application } = this.cluster;
    const pace = [this.conditions.requestsPerSecond, this.conditions.requestTimeoutMs].map(String);
    const ports = this.hosts.map(({ name, namespace }) => `${name}=${namespace.address}:${PUBLISHED_PORT}`);
    const args = [`${SCRIPTS}/counter.mjs`, this.log.directory, ...pace, ...ports];
    lab.keepKilled(new Program({ name: 'counter', command: process.execPath, args })).start();
    await docker.ok([
      ...CREATE_SERVICE,
      ...words('--name client --mode global --restart-delay 1s --env HOST={{.Node.Hostname}}'),
      `--mount=type=bind,source=${this.log.directory},target=/requests`,
      ...application.container('counter'),
      '/requests',
      ...pace,
      'web:80',
    ]);
  }

  /** Notes a step for {@link history}. Returns its time. */
  note(text: string): number {
    const atMs = Date.now();
    this.#steps.push({ atMs, text });
    return atMs;
  }

  /** The steps and all failures since a time, also those that are allowed. */
  history(fromMs: number): string {
    const steps = this.#steps.filter(({ atMs }) => atMs >= fromMs).map(({ atMs, text }) => `${timeOf(atMs)} ${text}`);
    return [...steps, ...describeFailures(this.log.since(fromMs))].sort().join('\n');
  }

  /** Runs a command of the docker CLI at the manager. */
  async docker(command: string): Promise<void> {
    this.note(`docker ${command}`);
    await this.cluster.docker.ok(words(command));
  }

  /** The requests from a time until now. Waits for those in flight, so it fails if a counter has stopped. */
  async requestsSince(fromMs: number, routes = this.routes): Promise<readonly Request[]> {
    const toMs = Date.now();
    for (const route of routes) {
      await waitFor(
        `a request ${describeRoute(route)}`,
        () => along([route], this.log.since(toMs)).length > 0,
        WAIT_LIMIT,
      );
    }
    return along(routes, this.log.since(fromMs)).filter(({ atMs }) => atMs < toMs);
  }

  /** Waits until all tasks run on these hosts, and their routes reach them. Returns the tasks of `web`. */
  async settle(hosts: readonly Host[] = this.hosts): Promise<readonly TaskLine[]> {
    const fromMs = Date.now();
    const probe = async (): Promise<readonly TaskLine[]> => {
      const tasks = await this.#convergedTasks(hosts);
      this.#checkRoutes(hosts, tasks, fromMs);
      return tasks;
    };
    const tasks = await waitFor('all tasks to run and to be reached', probe, WAIT_LIMIT);
    this.note(`all is well on ${hosts.map(({ name }) => name).join(', ')}`);
    return tasks;
  }

  /** Waits until the routes of these hosts reach these tasks and no others. It needs no manager. */
  async reach(hosts: readonly Host[], tasks: readonly TaskLine[]): Promise<void> {
    const fromMs = Date.now();
    await waitFor('the tasks to be reached', () => this.#checkRoutes(hosts, tasks, fromMs), WAIT_LIMIT);
  }

  async scale(replicas: number): Promise<readonly TaskLine[]> {
    await this.docker(`service scale --detach web=${replicas}`);
    return this.settle();
  }

  /** Brings one task of `web` to each host. New tasks go to empty hosts, and the fullest lose theirs first. */
  async spread(): Promise<void> {
    const empty = (tasks: readonly TaskLine[]): readonly string[] =>
      this.hosts.map(({ name }) => name).filter((name) => !tasks.some(({ Node }) => Node === name));
    let tasks = await waitFor('all tasks to run', () => this.#convergedTasks(this.hosts), WAIT_LIMIT);
    // Scaling down first removes a replica that has crashed lately, even the only one of a host. Each round replaces one.
    for (let round = 0; round <= this.hosts.length; round++) {
      if (empty(tasks).length > 0) tasks = await this.scale(tasks.length + empty(tasks).length);
      if (tasks.length > this.hosts.length) tasks = await this.scale(this.hosts.length);
    }
    if (empty(tasks).length === 0) return;
    const history = await this.cluster.docker.ok(['service', 'ps', '--no-trunc', 'web']);
    throw new Error(`no new task of web runs on ${empty(tasks).join(', ')}:\n${history}`);
  }

  /** The tasks of `web`. Throws unless the manager and the engines of these hosts agree that nothing is left to do. */
  async #convergedTasks(hosts: readonly Host[]): Promise<readonly TaskLine[]> {
    const { docker } = this.cluster;
    const { Spec, UpdateStatus } = await docker.engine.json<ServiceJson>('GET', '/services/web');
    if (UpdateStatus?.State?.endsWith('completed') === false) throw new Error(`web: ${JSON.stringify(UpdateStatus)}`);
    const web = await this.#running('web', Spec.Mode.Replicated.Replicas, hosts);
    const tasks = [...web, ...(await this.#running('client', hosts.length, hosts))];
    const known = await nodes(docker);
    for (const host of hosts) {
      const status = known.find(({ Hostname }) => Hostname === host.name)?.Status;
      if (status !== 'Ready') throw new Error(`${host.name} is ${status}`);
      const wanted = tasks
        .flatMap(({ ID, Node }) => (Node === host.name ? ID : []))
        .sort()
        .join();
      const found = [...(await host.containers()).keys()].sort().join();
      if (found !== wanted) throw new Error(`${host.name} runs the tasks [${found}] instead of [${wanted}]`);
    }
    return web;
  }

  async #running(service: string, count: number, hosts: readonly Host[]): Promise<readonly TaskLine[]> {
    const all = await tasksOf(this.cluster.docker, service);
    const meant = all.filter(({ DesiredState }) => DesiredState === 'Running');
    const runs = (task: TaskLine): boolean =>
      task.CurrentState === 'Running' && hosts.some(({ name }) => name === task.Node);
    if (meant.length === count && meant.every(runs)) return meant;
    const lines = all.map(
      (task) => `${task.Name} on ${task.Node}: ${task.CurrentState}/${task.DesiredState} ${task.Error}`,
    );
    throw new Error(`${service} should have ${count} running tasks:\n${lines.join('\n')}`);
  }

  /** Throws unless the latest requests of each route were answered by all of the tasks, and by nothing else. */
  #checkRoutes(hosts: readonly Host[], tasks: readonly TaskLine[], fromMs: number): true {
    const all = this.log.since(fromMs);
    for (const route of routesOf(hosts)) {
      const requests = along([route], all);
      const lastWrong = requests.findLastIndex(({ task }) => !tasks.some(({ ID }) => ID === task));
      const answers = requests.slice(lastWrong + 1);
      if (answers.length < ANSWERS_MIN) {
        const wrong = requests[lastWrong];
        const cause = wrong === undefined ? 'too few requests' : (wrong.failure ?? `task ${wrong.task} answers`);
        throw new Error(`${describeRoute(route)}: ${cause}`);
      }
      const missed = tasks.find(({ ID }) => !answers.some(({ task }) => task === ID));
      if (missed !== undefined)
        throw new Error(`${describeRoute(route)}: ${missed.Name} on ${missed.Node} gets no request`);
    }
    return true;
  }
}

interface ServiceJson {
  readonly Spec: { readonly Mode: { readonly Replicated: { readonly Replicas: number } } };
  readonly UpdateStatus?: { readonly State?: string };
}
