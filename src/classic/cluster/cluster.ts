import { invalid, type Clock, type Component, type Logger, type Random } from '../../base/index.js';
import {
  withoutSlash,
  type ContainerRecord,
  type Engine,
  type Engines,
  type ImageRecord,
  type NetworkRecord,
  type VolumeRecord,
} from '../model/index.js';
import type { CpuShares, FilterName, PlacementRequest, Strategy } from '../placement/index.js';
import { Builds } from './builds/builds.js';
import { Containers } from './containers/containers.js';
import { findImages } from './images/image-name.js';
import { Images } from './images/images.js';
import { Inventory } from './look-up/inventory.js';
import { Networks } from './networks.js';
import { healthyOf, noHealthyNode } from './on-all.js';
import { ANYWHERE, Placer } from './placer.js';
import { drain } from './rescheduling/drain.js';
import { Mover } from './rescheduling/mover.js';
import { Watchdog } from './rescheduling/watchdog.js';
import { statusLines } from './status.js';
import type { At, BuildCall, Cluster, CreateBody, Created, Drained, ProgressLine, RemoveOptions } from './types.js';
import { Volumes } from './volumes.js';

export interface ClassicClusterOptions {
  readonly strategy: Strategy;
  readonly filters: readonly FilterName[];
  /** How `--cpu-shares` is interpreted. Default: `counts`. */
  readonly cpuShares?: CpuShares;
  /** `swarm.createretry`: number of retries after a failed creation. Default: 0. */
  readonly createRetries?: number;
}

export interface ClassicClusterDeps {
  readonly engines: Engines;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
}

/** Presents many Docker Engines as one. Only the primary manager may run its {@link watchdog}. */
export class ClassicCluster implements Cluster {
  readonly engines: Engines;
  readonly watchdog: Component;
  readonly #inventory: Inventory;
  readonly #placer: Placer;
  readonly #containers: Containers;
  readonly #networks: Networks;
  readonly #volumes: Volumes;
  readonly #images: Images;
  readonly #builds: Builds;
  readonly #mover: Mover;

  constructor(
    { strategy, filters, cpuShares = 'counts', createRetries = 0 }: ClassicClusterOptions,
    deps: ClassicClusterDeps,
  ) {
    const { engines, clock, random, log } = deps;
    if (!(Number.isInteger(createRetries) && createRetries >= 0)) {
      throw invalid(`swarm.createretry can not be negative, ${createRetries} is invalid`);
    }
    const inventory = new Inventory(engines);
    const placer = new Placer({ strategy, filters, cpuShares }, engines, random);
    const containers = new Containers({ createRetries, cpuShares }, { ...deps, inventory, placer });
    const mover = new Mover({ engines, inventory, placer, containers, clock, log });
    this.engines = engines;
    this.watchdog = new Watchdog({ engines, inventory, mover, clock, log });
    this.#inventory = inventory;
    this.#placer = placer;
    this.#containers = containers;
    this.#networks = new Networks(engines, inventory, placer, clock);
    this.#volumes = new Volumes(engines, inventory, placer, random);
    this.#images = new Images(engines, clock);
    this.#builds = new Builds(clock, (needs) => this.#bestFor(needs));
    this.#mover = mover;
  }

  container(text: string): At<ContainerRecord> | undefined {
    return this.#inventory.container(text);
  }

  containers(): Iterable<At<ContainerRecord>> {
    return this.#inventory.containers();
  }

  images(text: string): readonly At<ImageRecord>[] {
    return findImages(text, this.engines);
  }

  network(text: string): At<NetworkRecord> | undefined {
    return this.#inventory.network(text);
  }

  volumes(text: string): readonly At<VolumeRecord>[] {
    return this.#inventory.volumes(text);
  }

  create(
    name: string,
    body: CreateBody,
    auth: string | undefined,
    signal: AbortSignal,
    platform?: string,
  ): Promise<Created> {
    return this.#containers.create({ name: withoutSlash(name), body, auth, platform }, signal);
  }

  remove(container: At<ContainerRecord>, options: RemoveOptions, signal: AbortSignal): Promise<void> {
    return this.#containers.remove(container, options, signal);
  }

  rename(container: At<ContainerRecord>, name: string, signal: AbortSignal): Promise<void> {
    return this.#containers.rename(container, withoutSlash(name), signal);
  }

  createNetwork(
    body: Readonly<Record<string, unknown>>,
    signal: AbortSignal,
  ): Promise<Readonly<Record<string, unknown>>> {
    return this.#networks.create(body, signal);
  }

  removeNetwork(network: At<NetworkRecord>, signal: AbortSignal): Promise<void> {
    return this.#networks.remove(network, signal);
  }

  disconnect(network: string, container: string, force: boolean, signal: AbortSignal): Promise<void> {
    return this.#networks.disconnect(network, container, force, signal);
  }

  createVolume(body: Readonly<Record<string, unknown>>, signal: AbortSignal): Promise<VolumeRecord> {
    return this.#volumes.create(body, signal);
  }

  removeVolumes(name: string, force: boolean, signal: AbortSignal): Promise<boolean> {
    return this.#volumes.remove(name, force, signal);
  }

  removeImages(name: string, options: URLSearchParams, signal: AbortSignal): Promise<readonly ProgressLine[]> {
    return this.#images.remove(name, options, signal);
  }

  tagImage(name: string, options: URLSearchParams, signal: AbortSignal): Promise<void> {
    return this.#images.tag(name, options, signal);
  }

  pull(options: URLSearchParams, auth: string | undefined, signal: AbortSignal): AsyncIterable<ProgressLine> {
    const { engines, passed } = this.#readPull(options);
    return this.#images.pull(engines, passed, auth, signal);
  }

  spreadImage(
    path: '/images/create' | '/images/load',
    options: URLSearchParams,
    archive: AsyncIterable<Uint8Array>,
    signal: AbortSignal,
  ): AsyncIterable<ProgressLine> {
    return this.#images.spread(path, options, archive, signal);
  }

  build(call: BuildCall, signal: AbortSignal): AsyncIterable<Uint8Array> {
    return this.#builds.build(call, signal);
  }

  cancelBuild(id: string, signal: AbortSignal): Promise<void> {
    return this.#builds.cancel(id, signal);
  }

  builder(): Engine {
    const [first] = healthyOf(this.engines.active)
      .filter(({ view }) => view.isInService)
      .sort((left, right) => (left.view.name < right.view.name ? -1 : 1));
    const engine = first ?? this.anyEngine();
    this.#builds.noteBuilder(engine);
    return engine;
  }

  session(id: string, signal: AbortSignal): Promise<Engine> {
    return this.#builds.session(id, signal);
  }

  anyEngine(): Engine {
    return this.#bestFor(ANYWHERE);
  }

  drain(engine: string, signal: AbortSignal): Promise<Drained> {
    return drain(engine, { engines: this.engines, inventory: this.#inventory, mover: this.#mover }, signal);
  }

  status(): readonly (readonly [string, string])[] {
    const { strategy, filters } = this.#placer.options;
    return statusLines(this.engines.all, strategy, filters);
  }

  #bestFor(request: PlacementRequest): Engine {
    const [engine] = this.#placer.choose(request);
    if (engine === undefined) throw noHealthyNode();
    return engine;
  }

  /**
   * Separates the target engines of a pull, given by placement expressions and a platform, from the options passed on.
   */
  #readPull(options: URLSearchParams): { readonly engines: readonly Engine[]; readonly passed: URLSearchParams } {
    const passed = new URLSearchParams(options);
    for (const key of ['constraint', 'affinity', 'whitelist']) passed.delete(key);
    const system = options.get('platform')?.split('/')[0] ?? '';
    const isSystem = (engine: Engine): boolean => !SYSTEMS.has(system) || engine.view.labels.get('ostype') === system;
    const request: PlacementRequest = {
      ...ANYWHERE,
      constraints: options.getAll('constraint'),
      affinities: options.getAll('affinity'),
      whitelists: options.getAll('whitelist'),
    };
    const isFree = passed.size === options.size;
    const engines = (isFree ? healthyOf(this.engines.active) : this.#placer.choose(request)).filter(isSystem);
    if (engines.length > 0) return { engines, passed };
    throw noHealthyNode();
  }
}

/** Operating systems that a platform may start with. */
const SYSTEMS: ReadonlySet<string> = new Set(['linux', 'windows']);
