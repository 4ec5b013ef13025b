import {
  Code,
  errorText,
  isSwarmError,
  SwarmError,
  toSwarmError,
  within,
  type Clock,
  type Logger,
  type Random,
} from '../../../base/index.js';
import {
  SWARM_ID_LABEL,
  type ContainerRecord,
  type Engine,
  type EngineCall,
  type Engines,
  type HostConfig,
} from '../../model/index.js';
import {
  hasNodeConstraint,
  hostConfigForEngine,
  withConstraint,
  withImageAffinity,
  withOsTypes,
  type CpuShares,
} from '../../placement/index.js';
import { systemOfImage } from '../engine-texts.js';
import { findImages, hasImage, parseImageName } from '../images/image-name.js';
import { namesFor, type Inventory } from '../look-up/inventory.js';
import { healthyOf, isUnreachable, nameOf } from '../on-all.js';
import type { Placer } from '../placer.js';
import type { Origin } from '../rescheduling/origin.js';
import { errorOf, readProgress } from '../streams/progress.js';
import type { At, CreateBody, Created, RemoveOptions } from '../types.js';
import { ImageSystems } from './image-systems.js';
import { newRecord } from './new-record.js';
import { readOrder, type ContainerOrder } from './order.js';
import { referencesOf, renameReferences } from './references.js';
import { hasNetwork } from './wanted-networks.js';

/** Timeout for an engine that counts as away but may still respond. */
const AWAY_MS = 5_000;

export interface ContainersOptions {
  /** Number of retries after a failed creation. */
  readonly createRetries: number;
  readonly cpuShares: CpuShares;
}

export interface ContainersDeps {
  readonly engines: Engines;
  readonly inventory: Inventory;
  readonly placer: Placer;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
}

/** The parameters of a creation. */
export interface CreateCall {
  readonly name: string;
  readonly body: CreateBody;
  /** The client's `X-Registry-Auth`. */
  readonly auth?: string | undefined;
  /** Such as `linux/arm64`. */
  readonly platform?: string | undefined;
  /** For a container that replaces others: it takes over their name and swarm id. */
  readonly origin?: Origin;
  /** If set, no other engine is considered. */
  readonly engine?: Engine;
}

/** Creates, renames and removes containers, and keeps their names unique in the cluster. */
export class Containers {
  readonly #options: ContainersOptions;
  readonly #deps: ContainersDeps;
  readonly #systems: ImageSystems;

  constructor(options: ContainersOptions, deps: ContainersDeps) {
    this.#options = options;
    this.#deps = deps;
    this.#systems = new ImageSystems(deps.clock);
  }

  /** Creates a container on the best engine for it. */
  async create(call: CreateCall, signal: AbortSignal): Promise<Created> {
    const { engines } = this.#deps;
    const order = readOrder(call.name, call.body, this.#swarmIdFor(call), call.origin, engines.active);
    this.#checkName(call.name, call.origin);
    const systems = await this.#systems.systemsOf(call.body.Image, call.auth, healthyOf(engines.active), signal);
    const placed = { ...order, request: withOsTypes(order.request, systems) };
    return this.#createWithRetries(call, placed, signal);
  }

  /** Whether the image seems to be in no registry, so that pulling it elsewhere would take time and then fail. */
  #isOnlyHere(image: string): boolean {
    const found = findImages(image, this.#deps.engines);
    return (
      found.length > 0 && found.every(({ it }) => (it.RepoDigests ?? []).every((name) => name.startsWith('<none>')))
    );
  }

  async rename({ engine, it }: At<ContainerRecord>, name: string, signal: AbortSignal): Promise<void> {
    this.#checkName(name, undefined);
    const { placer } = this.#deps;
    const request = {
      name,
      config: it.details.Config,
      hostConfig: {},
      constraints: [],
      affinities: [],
      whitelists: [],
    };
    using _ = placer.reserve(`rename ${it.id}`, engine, request);
    await engine.api.json({ method: 'POST', path: `/containers/${it.id}/rename`, query: { name } }, signal);
    await engine.refreshContainer(it.id).catch(() => undefined);
  }

  /**
   * Removes a container. With `force`, a container on an unreachable engine is given up, and deleted when the engine
   * returns.
   */
  async remove(
    { engine, it }: At<ContainerRecord>,
    { force, volumes, link }: RemoveOptions,
    signal: AbortSignal,
  ): Promise<void> {
    if (link !== undefined) return this.#removeLink({ engine, it }, link, signal);
    const call = { method: 'DELETE', path: `/containers/${it.id}`, query: { force, v: volumes } } as const;
    const isAway = engine.view.state !== 'healthy';
    try {
      // An engine that hangs gets only a short time.
      if (isAway) await within(this.#deps.clock, AWAY_MS, signal, (limited) => engine.api.json(call, limited));
      else await engine.api.json(call, signal);
    } catch (error) {
      if (!force || !isAway || !isUnreachable(error)) throw error;
      this.#deps.inventory.giveUp(it.id);
      this.#deps.log.warn(
        { 'container.id': it.id, engine: nameOf(engine) },
        'the engine of a container is unreachable: the container will be removed when the engine returns',
      );
      return;
    }
    await engine.refreshContainer(it.id).catch(() => undefined);
    this.#deps.inventory.isGone(it.id);
  }

  /** Removes a link name such as `/web/db`. Engines refuse to remove the container's own name. */
  async #removeLink({ engine, it }: At<ContainerRecord>, text: string, signal: AbortSignal): Promise<void> {
    const meant = namesFor(text, engine.view);
    const name = it.names.find((one) => meant.includes(one)) ?? it.names[0] ?? it.id;
    const path = `/containers/${name.replace(/^\//, '').split('/').map(encodeURIComponent).join('/')}`;
    await engine.api.json({ method: 'DELETE', path, query: { link: true } }, signal);
    const parent = name.slice(0, name.lastIndexOf('/'));
    const others = [...engine.view.containers.values()].filter(({ names }) => names.includes(parent));
    await Promise.all([it, ...others].map(({ id }) => engine.refreshContainer(id)));
  }

  async #createWithRetries(call: CreateCall, order: ContainerOrder, signal: AbortSignal): Promise<Created> {
    const tried = new Set<Engine>();
    let next = order;
    let failure: SwarmError | undefined;
    for (let left = this.#options.createRetries; ; left--) {
      try {
        return await this.#attempt(call, next, tried, signal);
      } catch (error) {
        signal.throwIfAborted();
        const isFirst = failure === undefined;
        failure = toSwarmError(error);
        const better = isFirst ? this.#betterOrder(order, failure) : undefined;
        if (isFinal(failure) || (left <= 0 && better === undefined)) throw failure;
        next = better ?? order;
      }
      this.#deps.log.warn({ name: call.name, reason: failure.message }, 'creation of a container failed, trying again');
    }
  }

  /** Adds a constraint that avoids this failure on the next attempt; undefined if the failure suggests none. */
  #betterOrder(order: ContainerOrder, failure: SwarmError): ContainerOrder | undefined {
    const system = systemOfImage(failure.message);
    if (system !== undefined) return { ...order, request: withConstraint(order.request, `ostype==${system}`) };
    const { Image } = order.request.config;
    const isElsewhere = failure instanceof PullError && findImages(Image, this.#deps.engines).length > 0;
    return isElsewhere && !hasNodeConstraint(order.request)
      ? { ...order, request: withImageAffinity(order.request) }
      : undefined;
  }

  /** Everything before the first `await` is one step, so that no other creation sees a half-made choice. */
  async #attempt(call: CreateCall, order: ContainerOrder, tried: Set<Engine>, signal: AbortSignal): Promise<Created> {
    signal.throwIfAborted();
    this.#checkName(call.name, call.origin);
    const { placer } = this.#deps;
    const chosen =
      call.engine === undefined
        ? placer.choosePreferred(order.request, ...this.#preferredFor(order))
        : placer.choose(order.request, [call.engine]);
    const engine = chosen.find((one) => !tried.has(one)) ?? chosen[0];
    if (engine === undefined) throw new SwarmError(Code.UNAVAILABLE, 'error creating container');
    tried.add(engine);
    using _ = placer.reserve(order.swarmId, engine, order.request);
    const { Id, Warnings } = await this.#createAt(engine, call, order, signal);
    return { id: Id, warnings: Warnings ?? [], engine };
  }

  /** Engines that have the container's networks, preferably also its image if that is in no registry. */
  #preferredFor({ networks, request }: ContainerOrder): readonly (readonly Engine[])[] {
    const { Image } = request.config;
    const connected = this.#deps.engines.active.filter(({ view }) =>
      networks.every((network) => hasNetwork(view, network)),
    );
    return this.#isOnlyHere(Image) ? [connected.filter((engine) => hasImage(engine, Image)), connected] : [connected];
  }

  #createAt(engine: Engine, call: CreateCall, order: ContainerOrder, signal: AbortSignal): Promise<CreateAnswer> {
    const { request, networkingConfig } = order;
    const asked = this.#withOwnNames(request.hostConfig, engine);
    const hostConfig = hostConfigForEngine(asked, engine.view, this.#options.cpuShares);
    const body = {
      ...request.config,
      HostConfig: hostConfig,
      ...(networkingConfig == null ? {} : { NetworkingConfig: networkingConfig }),
    };
    const query = { name: call.name === '' ? undefined : call.name, platform: call.platform };
    const create = { method: 'POST', path: '/containers/create', query, body } as const;
    const known = newRecord(call.name, order, hostConfig, engine.view, this.#deps.clock.nowMs());
    return engine.createContainer(known, () => this.#askToCreate(engine, call, create, signal));
  }

  /** Refers to other containers by the names that their engine knows, not by `n1/db` or a swarm id. */
  #withOwnNames(hostConfig: HostConfig, engine: Engine): HostConfig {
    const ownName = (text: string): string => {
      const found = this.#deps.inventory.container(text);
      return found?.engine !== engine || found.it.id.startsWith(text) ? text : (found.it.names[0]?.slice(1) ?? text);
    };
    const isForeign = (text: string): boolean => ownName(text) !== text;
    return referencesOf(hostConfig).some(isForeign) ? renameReferences(hostConfig, ownName) : hostConfig;
  }

  /** Pulls the image if it is missing. */
  async #askToCreate(engine: Engine, call: CreateCall, create: EngineCall, signal: AbortSignal): Promise<CreateAnswer> {
    const { Image: image } = call.body;
    try {
      return await engine.api.json<CreateAnswer>(create, signal);
    } catch (error) {
      if (!isSwarmError(error, Code.NOT_FOUND) || !(await this.#lacksImage(engine, image, signal))) throw error;
    }
    await this.pull(engine, image, call, signal);
    const [answer] = await Promise.all([
      engine.api.json<CreateAnswer>(create, signal),
      engine.refresh('images').catch(() => undefined),
    ]);
    return answer;
  }

  /** "Not found" may also refer to a volume, a network or another container. */
  async #lacksImage(engine: Engine, image: string, signal: AbortSignal): Promise<boolean> {
    if (!hasImage(engine, image)) return true;
    try {
      await engine.api.json({ method: 'GET', path: `/images/${encodeURIComponent(image)}/json` }, signal);
      return false;
    } catch (error) {
      return isSwarmError(error, Code.NOT_FOUND);
    }
  }

  /** @throws PullError if the engine cannot get the image. */
  async pull(
    engine: Engine,
    image: string,
    { auth, platform }: Pick<CreateCall, 'auth' | 'platform'>,
    signal: AbortSignal,
  ): Promise<void> {
    const { repository, version } = parseImageName(image);
    const query = { fromImage: repository, tag: version === '' ? 'latest' : version, platform };
    const headers = auth === undefined ? {} : { 'X-Registry-Auth': auth };
    let failure: string | undefined;
    try {
      const stream = await engine.api.open({ method: 'POST', path: '/images/create', query, headers }, signal);
      for await (const line of readProgress(stream)) failure ??= errorOf(line);
    } catch (error) {
      if (signal.aborted || isUnreachable(error)) throw error;
      throw new PullError(Code.UNKNOWN, errorText(error), { cause: error });
    }
    if (failure !== undefined) throw new PullError(Code.UNKNOWN, `Failed to load ${image}: ${failure}`);
  }

  /** @throws SwarmError if another container has the name or is about to get it. */
  #checkName(name: string, origin: Origin | undefined): void {
    if (name === '') return;
    const { inventory, placer } = this.#deps;
    const others = inventory.named(name).filter(({ it }) => origin?.replaces.includes(it.id) !== true);
    if (others.length === 0 && !placer.isTaken(name)) return;
    throw new SwarmError(
      Code.ALREADY_EXISTS,
      `Conflict: The name ${name} is already assigned. You have to delete (or rename) that container to be able to assign ${name} to a container again.`,
    );
  }

  /** A container keeps its swarm id when it moves; an id copied from an existing container is not used. */
  #swarmIdFor({ body, origin }: CreateCall): string {
    const given = (body['Labels'] as Readonly<Record<string, string>> | null | undefined)?.[SWARM_ID_LABEL];
    const isOwn = given !== undefined && (origin !== undefined || this.#deps.inventory.container(given) === undefined);
    return isOwn ? given : Buffer.from(this.#deps.random.bytes(32)).toString('hex');
  }
}

/** The chosen engine cannot get the image. */
export class PullError extends SwarmError {}

interface CreateAnswer {
  readonly Id: string;
  readonly Warnings?: readonly string[] | null;
}

/** Whether no further attempt can succeed. */
function isFinal(failure: SwarmError): boolean {
  return failure.code === Code.ALREADY_EXISTS || failure.code === Code.INVALID_ARGUMENT;
}
