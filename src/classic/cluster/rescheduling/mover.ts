import {
  Code,
  errorText,
  isSwarmError,
  SwarmError,
  refusal,
  within,
  type Clock,
  type Logger,
} from '../../../base/index.js';
import type { ContainerRecord, Engine, Engines, NetworkRecord } from '../../model/index.js';
import type { Containers } from '../containers/containers.js';
import { readOrder, type ContainerOrder } from '../containers/order.js';
import { hasNetwork } from '../containers/wanted-networks.js';
import { hasStarted, type Inventory } from '../look-up/inventory.js';
import { isShared } from '../networks.js';
import { healthyOf, isUnreachable, nameOf } from '../on-all.js';
import type { Placer } from '../placer.js';
import type { At } from '../types.js';
import { copyOf, type Copy } from './copy.js';
import { originOf } from './origin.js';
import { imageNameAt, lackOfImage, mayGetImage } from './same-image.js';
import { volumeLackedBy } from './volumes.js';

/** Timeout for an engine that releases the addresses of a dead one. */
const DISCONNECT_MS = 10_000;
/** Shorter texts are names, not prefixes of ids. */
const ID_PREFIX_CHARS = 12;

export interface MoverDeps {
  readonly engines: Engines;
  readonly inventory: Inventory;
  readonly placer: Placer;
  readonly containers: Containers;
  readonly clock: Clock;
  readonly log: Logger;
}

/**
 * Moves containers to other engines. Each step leaves a state from which any manager can continue: the new container
 * names the one that it replaces, and the old one becomes obsolete only once the new one has started.
 */
export class Mover {
  readonly #deps: MoverDeps;
  readonly #busy = new Set<string>();
  /** Engines that refused a container, by swarm id; others are tried first. */
  readonly #refused = new Map<string, Set<string>>();

  constructor(deps: MoverDeps) {
    this.#deps = deps;
  }

  /** Whether this container is being moved, so that nothing else may act on it. */
  isBusy({ swarmId }: ContainerRecord): boolean {
    return this.#busy.has(swarmId);
  }

  /**
   * Starts containers of one engine together elsewhere, in their order. If their engine is available, the old ones are
   * stopped first and removed at the end.
   * @throws SwarmError if no engine fits, or if one refuses a container.
   */
  async move(group: readonly At<ContainerRecord>[], signal: AbortSignal): Promise<void> {
    const ids = group.map(({ it }) => it.swarmId);
    if (ids.some((id) => this.#busy.has(id)))
      throw new SwarmError(Code.ABORTED, 'the container is already being moved');
    for (const id of ids) this.#busy.add(id);
    try {
      const target = this.#choose(group);
      try {
        // Nothing moves until the image of each is known to be the same there.
        const { containers } = this.#deps;
        const planned = await Promise.all(
          group.map(async (container) => ({
            container,
            image: await imageNameAt(target, container, containers, signal),
          })),
        );
        for (const { container, image } of planned) await this.#moveOne(container, image, target, signal);
        for (const id of ids) this.#refused.delete(id);
      } catch (error) {
        for (const id of ids) this.#refused.set(id, (this.#refused.get(id) ?? new Set()).add(target.view.addr));
        throw error;
      }
    } finally {
      for (const id of ids) this.#busy.delete(id);
    }
  }

  /** Connects and starts a container that was created as a replacement. The old container is then obsolete. */
  async finish({ engine, it }: At<ContainerRecord>, signal: AbortSignal): Promise<void> {
    const origin = originOf(it);
    if (origin === undefined) return;
    try {
      const joined = it.details.NetworkSettings.Networks ?? {};
      for (const [name, settings] of Object.entries(origin.networks)) {
        if (name in joined) continue;
        const body = { Container: it.id, EndpointConfig: settings };
        const path = `/networks/${encodeURIComponent(name)}/connect`;
        await engine.api.json({ method: 'POST', path, body }, signal);
      }
      if (origin.wasRunning && !hasStarted(it)) await start({ engine, it }, signal);
    } catch (error) {
      // Another engine may work, so the old container counts again.
      if (!signal.aborted) await this.remove({ engine, it }, signal).catch(() => undefined);
      throw error;
    }
    for (const id of origin.replaces) this.#deps.inventory.giveUp(id);
    await engine.refreshContainer(it.id).catch(() => undefined);
  }

  /**
   * Removes an obsolete container. If it ever ran, its volumes are kept.
   */
  async remove({ engine, it }: At<ContainerRecord>, signal: AbortSignal): Promise<void> {
    const query = { force: true, v: !hasStarted(it) };
    try {
      await engine.api.json({ method: 'DELETE', path: `/containers/${it.id}`, query }, signal);
    } catch (error) {
      if (!isSwarmError(error, Code.NOT_FOUND)) throw error;
    }
    await engine.refreshContainer(it.id);
    this.#deps.inventory.isGone(it.id);
  }

  async #moveOne(container: At<ContainerRecord>, image: string, target: Engine, signal: AbortSignal): Promise<void> {
    const { engine: from, it } = container;
    const { containers, inventory, log } = this.#deps;
    const isThere = from.view.state === 'healthy';
    const freed = isThere ? undefined : await this.#leaveNetworks(container, signal);
    const keepsAddress = (network: NetworkRecord): boolean =>
      isShared(network) ? (freed?.has(network.Id) ?? true) : hasSameSubnets(network, target);
    const copy = this.#copyOf(container, keepsAddress);
    const { id } = await containers.create({ ...copy, body: { ...copy.body, Image: image }, engine: target }, signal);
    const record = await target.refreshContainer(id);
    if (record === undefined) throw new SwarmError(Code.ABORTED, `the new container ${id} has gone`);
    const moved = { engine: target, it: record };
    if (isThere) await this.#replace(container, moved, signal);
    // If the engine came back in the meantime, the container still runs there.
    else if (inventory.standingOf(moved) === 'over') return this.remove(moved, signal);
    else await this.finish(moved, signal);
    log.info(
      { 'container.id': it.id, name: copy.name, from: nameOf(from), to: nameOf(target), 'new.id': id },
      'container rescheduled',
    );
  }

  /** Stops the old container, starts the new one, and removes the old one. */
  async #replace(old: At<ContainerRecord>, moved: At<ContainerRecord>, signal: AbortSignal): Promise<void> {
    const wasRunning = originOf(moved.it)?.wasRunning === true;
    try {
      if (wasRunning) {
        await old.engine.api.json({ method: 'POST', path: `/containers/${old.it.id}/stop` }, signal);
        await old.engine.refreshContainer(old.it.id);
      }
      await this.#leaveNetworks(old, signal);
      await this.finish(moved, signal);
    } catch (error) {
      await this.remove(moved, signal).catch(() => undefined);
      if (wasRunning) await this.start(old, signal);
      throw error;
    }
    await this.remove(old, signal);
  }

  /** Starts a container on its current engine. */
  async start(container: At<ContainerRecord>, signal: AbortSignal): Promise<void> {
    await start(container, signal);
    await container.engine.refreshContainer(container.it.id);
  }

  /** The best engine for the whole group that has its networks, volumes and images; engines that refused it come last. */
  #choose(group: readonly At<ContainerRecord>[]): Engine {
    const { engines, placer } = this.#deps;
    const orders = group.map((container) => this.#orderOf(container));
    const others = healthyOf(engines.active).filter((engine) => engine !== group[0]?.engine);
    const networks = orders.flatMap((order) => order.networks);
    const missing = networks.find((network) => !others.some(({ view }) => hasNetwork(view, network)));
    if (others.length > 0 && missing !== undefined) {
      throw refusal(`no other engine has the network ${missing.name}: create it there`);
    }
    const connected = others.filter(({ view }) => networks.every((network) => hasNetwork(view, network)));
    const able = group.reduce(withFilesOf, connected);
    const refused = new Set(group.flatMap(({ it }) => [...(this.#refused.get(it.swarmId) ?? [])]));
    const fresh = able.filter(({ view }) => !refused.has(view.addr));
    const requests = orders.map(({ request }) => request);
    try {
      return placer.chooseTogether(requests, fresh.length > 0 ? fresh : able);
    } catch (error) {
      if (fresh.length === 0 || fresh.length === able.length) throw error;
      return placer.chooseTogether(requests, able);
    }
  }

  #orderOf(container: At<ContainerRecord>): ContainerOrder {
    const { name, body, origin } = this.#copyOf(container, () => true);
    const order = readOrder(name, body, container.it.swarmId, origin, this.#deps.engines.active);
    return { ...order, networks: [...order.networks, ...Object.keys(origin.networks).map(anywhere)] };
  }

  #copyOf({ engine, it }: At<ContainerRecord>, keepsAddress: (network: NetworkRecord) => boolean): Copy {
    const all = engine.view.containers;
    const nameOfReference = (text: string): string => {
      const found =
        all.get(text) ??
        (text.length >= ID_PREFIX_CHARS ? [...all.values()].find(({ id }) => id.startsWith(text)) : undefined);
      return found?.names[0]?.slice(1) ?? text;
    };
    return copyOf(it, engine.view, nameOfReference, keepsAddress, this.#deps.placer.options.cpuShares);
  }

  /**
   * Releases a container's name and addresses in networks that engines share.
   * @returns ids of the networks in which they are free.
   */
  async #leaveNetworks({ engine, it }: At<ContainerRecord>, signal: AbortSignal): Promise<ReadonlySet<string>> {
    const { engines, clock, log } = this.#deps;
    const helper = engine.view.state === 'healthy' ? engine : healthyOf(engines.active)[0];
    const freed = new Set<string>();
    const joined = Object.values(it.details.NetworkSettings.Networks ?? {}).map((settings) => settings['NetworkID']);
    for (const { Id, Name } of engine.view.networks.filter(
      (network) => isShared(network) && joined.includes(network.Id),
    )) {
      const body = { Container: it.names[0]?.slice(1) ?? it.id, Force: true };
      const call = { method: 'POST', path: `/networks/${Id}/disconnect`, body } as const;
      try {
        if (helper !== undefined)
          await within(clock, DISCONNECT_MS, signal, (limited) => helper.api.json(call, limited));
        freed.add(Id);
      } catch (error) {
        signal.throwIfAborted();
        // The engine responded, so it no longer has such an endpoint.
        if (!isUnreachable(error)) freed.add(Id);
        log.warn({ network: Name, 'container.id': it.id, reason: errorText(error) }, 'old endpoint not removed');
      }
    }
    return freed;
  }
}

function start({ engine, it }: At<ContainerRecord>, signal: AbortSignal): Promise<unknown> {
  return engine.api.json({ method: 'POST', path: `/containers/${it.id}/start` }, signal);
}

function anywhere(name: string): { readonly name: string; readonly engine: undefined } {
  return { name, engine: undefined };
}

/** Whether the engine has a network with this name and the same subnets. */
function hasSameSubnets(network: NetworkRecord, { view }: Engine): boolean {
  const other = view.networks.find(({ Name }) => Name === network.Name);
  const subnets = (one: NetworkRecord | undefined): string =>
    JSON.stringify((one?.['IPAM'] as { readonly Config?: unknown } | undefined)?.Config ?? null);
  return subnets(other) === subnets(network);
}

/** The engines on which the container would have the same volumes and image. Refuses if that leaves none. */
function withFilesOf(engines: readonly Engine[], container: At<ContainerRecord>): Engine[] {
  const [first] = engines;
  if (first === undefined) return [];
  const withVolumes = engines.filter(({ view }) => volumeLackedBy(view, container) === undefined);
  if (withVolumes.length === 0) {
    const name = volumeLackedBy(first.view, container);
    throw refusal(`no other engine has the same volume ${name}: create it there, with the same driver and options`);
  }
  const withImage = withVolumes.filter((engine) => mayGetImage(engine, container));
  if (withImage.length === 0) throw lackOfImage(container);
  return withImage;
}
