import assert from 'node:assert';
import { posix } from 'node:path';

import { containerOfSpec, Mount_Type, NodeStatus_State, type Task } from '../../../src/api/index.js';
import { SimCluster, type SimClusterOptions } from '../../../src/sim/cluster.js';
import type { ComposeContainer, SimCompose, SimMount } from '../../../src/sim/compose.js';
import type { SimScript } from '../../../src/sim/executor.js';
import { CONTROL_SOCKET, type SimMachine } from '../../../src/sim/machine.js';
import type { StoreWatcher } from '../../../src/sim/observer.js';
import type { Outcome, Running } from '../careless/stage.js';
import { Shell } from '../data/shell.js';
import {
  BROKEN_CONF,
  checkoutOf,
  CRASHING_TAG,
  HANGING_TAG,
  LAPTOP_DIRECTORY,
  MISSING_TAG,
  printed,
  PROJECT,
  SERVER_DIRECTORY,
  type Checkout,
} from './project.js';
import { FILE_NAME, managerTools } from './tools.js';

export const NODES = ['m1', 'w2', 'w3'] as const;

const CRASHING: SimScript = { runMs: 300, exitCode: 1, logs: ['cannot start'] };

/**
 * A whole manager and two workers that have Compose, and the real swarmctl on the manager.
 *
 * @example
 * const swarm = await new ComposeSwarm().start();
 * await swarm.composeUp('w2');
 * await swarm.succeed(`stack deploy app0 --adopt --yes --file ${swarm.checkOut(checkoutOf())}`);
 */
export class ComposeSwarm {
  readonly cluster: SimCluster;
  /** Adds to the behaviour of each task. */
  script: (task: Task) => SimScript = () => ({});
  /** Whether a registry has every image. Otherwise plans warn of each. */
  hasRegistry = false;
  /** Whether the nodes report the volumes of images. Set it before the start. */
  reportsFiles = false;
  /** The user's folders on the manager, by directory. */
  readonly #checkouts = new Map<string, Checkout>();
  /** What the terminal can read, by path. */
  readonly #files = new Map<string, string | Uint8Array>();
  keepsStandbys = false;
  #shell: Shell | undefined;

  constructor(
    seed = 1,
    watchers: (cluster: SimCluster) => readonly StoreWatcher[] = () => [],
    openHistory?: SimClusterOptions['openHistory'],
  ) {
    this.cluster = new SimCluster({ seed, watchers, openHistory, script: (task) => this.#script(task) });
  }

  async start(nodes: readonly string[] = NODES): Promise<this> {
    const { cluster } = this;
    for (const name of nodes) {
      const machine = name === NODES[0] ? cluster.addManager() : cluster.addWorker();
      if (this.keepsStandbys) machine.executor.announceContainers();
      const compose = machine.executor.installCompose();
      compose.hasRegistry = this.hasRegistry;
      if (this.reportsFiles) machine.executor.reportFiles();
      compose.script = { crashes: (container) => this.isBroken(name, container.mounts) };
      await cluster.wait(machine.life?.node.ready ?? Promise.resolve());
    }
    await cluster.step(2_000);
    const { manager, clock } = cluster;
    const channel = () => cluster.network.host(manager.host).dialSocket(CONTROL_SOCKET);
    const world = { clock, channel, pass: (ms: number) => cluster.step(ms) };
    const files = this.#files;
    this.#shell = new Shell(
      world,
      cluster.random.fork(),
      managerTools(this.#checkouts, manager, files, () => this.hasRegistry),
      files,
    );
    return this;
  }

  get shell(): Shell {
    assert(this.#shell !== undefined, 'the swarm has not started');
    return this.#shell;
  }

  machine(node: string): SimMachine {
    const machine = this.cluster.machines.get(node);
    assert(machine !== undefined, `there is no node ${node}`);
    return machine;
  }

  /** Whether the leader has noticed that the node is lost. */
  isDown(node: string): boolean {
    return (
      this.cluster.view((tx) => tx.get('node', this.machine(node).nodeId))?.status?.state === NodeStatus_State.DOWN
    );
  }

  compose(node: string): SimCompose {
    const { compose } = this.machine(node).executor;
    assert(compose !== undefined, `${node} has no Compose`);
    return compose;
  }

  /** The container of a service of the project. */
  container(node: string, service: string): ComposeContainer | undefined {
    return [...this.compose(node).containers.values()].find((container) => container.service === service);
  }

  /** The files in a volume, or in a directory if the source is a path. A test may change the list. */
  files(node: string, source: string): string[] | undefined {
    const { volumes, directories } = this.machine(node).executor.localVolumes;
    return source.startsWith('/') ? directories.get(source) : volumes.get(source)?.files;
  }

  /** `docker compose up -d` on a node. The first time, it also puts the checkout's files there. */
  async composeUp(node: string, checkout = checkoutOf(), directory = SERVER_DIRECTORY): Promise<void> {
    const compose = this.compose(node);
    const missing = checkout.tracked.filter((path) => !compose.volumes.directories.has(folderOf(directory, path)));
    for (const path of missing) compose.volumes.filesIn(folderOf(directory, path)).push(posix.basename(path));
    await this.cluster.wait(compose.up(printed(checkout.file, posix.basename(directory), directory), directory));
  }

  composeDown(node: string, project = PROJECT): Promise<void> {
    return this.cluster.wait(this.compose(node).down(project));
  }

  /** Gives the user a folder on the manager, and returns the path of its Compose file. */
  checkOut(checkout: Checkout, directory = LAPTOP_DIRECTORY): string {
    this.#checkouts.set(directory, checkout);
    this.#files.set(`${directory}/${FILE_NAME}`, JSON.stringify(checkout.file));
    return `${directory}/${FILE_NAME}`;
  }

  /** Starts a command of swarmctl. */
  begin(line: string): Running {
    return this.shell.swarmctl(line.trim().split(/ +/));
  }

  run(line: string): Promise<Outcome> {
    return this.begin(line).end();
  }

  /** Returns all that the command has printed. */
  async succeed(line: string): Promise<string> {
    const { code, text } = await this.run(line);
    assert(code === 0, `swarmctl ${line}: exit code ${code}\n${text}`);
    return text;
  }

  /** Whether the program finds a file in its mounts on which it crashes. */
  isBroken(node: string, mounts: readonly SimMount[]): boolean {
    return mounts.some(({ source }) => this.files(node, source)?.includes(BROKEN_CONF) === true);
  }

  /** The mounts of a task, and the volumes that the engine has created for its image. */
  mountsInContainer(task: Task): readonly SimMount[] {
    const { imageVolumes = {} } = this.machine(this.nodeOf(task)).executor.container(task.id) ?? {};
    const created = Object.entries(imageVolumes).map(([target, source]) => ({
      type: 'volume' as const,
      source,
      target,
    }));
    return [...mountsOf(task), ...created];
  }

  nodeOf(task: Task): string {
    return this.cluster.machineOf(task.nodeId)?.name ?? '';
  }

  #script(task: Task): SimScript {
    const tag = containerOfSpec(task.spec)?.image.split(/[:@]/)[1];
    const own = this.script(task);
    const onStart = (): void => {
      own.onStart?.();
      if (!this.isBroken(this.nodeOf(task), mountsOf(task))) return;
      const machine = this.machine(this.nodeOf(task));
      this.cluster.clock.setTimer(CRASHING.runMs ?? 0, () => machine.executor.crash(task.id, 1));
    };
    return {
      startMs: 500,
      shutdownMs: 500,
      ...(tag === CRASHING_TAG && CRASHING),
      ...(tag === HANGING_TAG && { startMs: 3_600_000 }),
      ...(tag === MISSING_TAG && { prepareError: 'No such image' }),
      ...own,
      onStart,
    };
  }
}

export function mountsOf(task: Task): readonly SimMount[] {
  const mounts = containerOfSpec(task.spec)?.mounts ?? [];
  return mounts.map(({ type, source, target }) => ({
    type: type === Mount_Type.BIND ? 'bind' : 'volume',
    source,
    target,
  }));
}

function folderOf(directory: string, path: string): string {
  return posix.dirname(`${directory}/${path}`);
}
