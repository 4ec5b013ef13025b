import { Code, isSwarmError, SwarmError, within, type Clock } from '../../base/index.js';
import { textOf, type Engine, type Engines, type NetworkRecord } from '../model/index.js';
import { readPlacement } from '../placement/index.js';
import type { Inventory } from './look-up/inventory.js';
import { healthyOf, isUnreachable, noHealthyNode, refreshAll } from './on-all.js';
import type { Placer } from './placer.js';
import type { At } from './types.js';

/** The driver that classic Swarm uses if the client names none. */
const DEFAULT_DRIVER = 'overlay';
/** Timeout for an engine that stands in for an unreachable one. */
const HELP_MS = 10_000;

/** Operations on networks, both local ones and those that engines share. */
export class Networks {
  readonly #engines: Engines;
  readonly #inventory: Inventory;
  readonly #placer: Placer;
  readonly #clock: Clock;

  constructor(engines: Engines, inventory: Inventory, placer: Placer, clock: Clock) {
    this.#engines = engines;
    this.#inventory = inventory;
    this.#placer = placer;
    this.#clock = clock;
  }

  /** Creates a network on the engine given before its name, as in `n1/backend`, or else on the best one. */
  async create(
    body: Readonly<Record<string, unknown>>,
    signal: AbortSignal,
  ): Promise<Readonly<Record<string, unknown>>> {
    const { engine, name } = splitName(textOf(body['Name']));
    const config = { Image: '', Labels: body['Labels'] as Readonly<Record<string, string>> | null };
    const request = readPlacement('', config, {});
    const constraints = engine === undefined ? request.constraints : [...request.constraints, `node==${engine}`];
    const [chosen] = this.#placer.choose({ ...request, constraints });
    if (chosen === undefined) throw noHealthyNode();
    const given = { ...body, Name: name, Driver: textOf(body['Driver']) || DEFAULT_DRIVER };
    const answer = await chosen.api.json<{ readonly Id: string }>(
      { method: 'POST', path: '/networks/create', body: given },
      signal,
    );
    await refreshAll([chosen], 'networks');
    const created = chosen.view.networks.find(({ Id }) => Id === answer.Id);
    if (created !== undefined && isShared(created)) await this.#refreshOthers(chosen);
    return answer;
  }

  /** Removes a network. A shared one can be removed through any engine that has it. */
  async remove({ engine, it }: At<NetworkRecord>, signal: AbortSignal): Promise<void> {
    const asked = await this.#throughAny(engine, it, signal, ({ api }, limited) =>
      api.json({ method: 'DELETE', path: `/networks/${it.Id}` }, limited),
    );
    await refreshAll([asked], 'networks');
    if (isShared(it)) await this.#refreshOthers(asked);
  }

  /** Disconnects a container from a network; with `force`, even if the container's engine is away. */
  async disconnect(network: string, container: string, force: boolean, signal: AbortSignal): Promise<void> {
    const found = this.#inventory.container(container);
    // Several engines may have a network of this name; the one on the container's engine wins.
    const own = found?.engine.view.networks.find(({ Id, Name }) => Name === network || Id === network);
    const it = own ?? this.#inventory.network(network)?.it;
    if (it === undefined) throw new SwarmError(Code.NOT_FOUND, `No such network: ${network}`);
    if (found === undefined) throw new SwarmError(Code.NOT_FOUND, `No such container: ${container}`);
    const path = `/networks/${it.Id}/disconnect`;
    const call = ({ api }: Engine, limited: AbortSignal, Container: string): Promise<unknown> =>
      api.json({ method: 'POST', path, body: { Container, Force: force } }, limited);
    const name = found.it.names[0]?.slice(1) ?? found.it.id;
    // Other engines know an endpoint only by the name of its container.
    if (force) {
      await this.#throughAny(found.engine, it, signal, (engine, limited) =>
        call(engine, limited, engine === found.engine ? found.it.id : name),
      );
    } else await call(found.engine, signal, found.it.id);
    await refreshAll([found.engine], 'networks');
    await found.engine.refreshContainer(found.it.id).catch(() => undefined);
  }

  /**
   * Calls the engine. If it is away and others share the network, calls one of them. @returns the engine that
   * responded.
   */
  async #throughAny(
    engine: Engine,
    network: NetworkRecord,
    signal: AbortSignal,
    call: (engine: Engine, signal: AbortSignal) => Promise<unknown>,
  ): Promise<Engine> {
    try {
      await call(engine, signal);
      return engine;
    } catch (error) {
      if (!isShared(network) || !isUnreachable(error)) throw error;
      for (const other of healthyOf(this.#engines.active)) {
        if (other === engine) continue;
        try {
          await within(this.#clock, HELP_MS, signal, (limited) => call(other, limited));
          return other;
        } catch (refused) {
          signal.throwIfAborted();
          if (!isUnreachable(refused) && !isSwarmError(refused, Code.NOT_FOUND)) throw refused;
        }
      }
      throw error;
    }
  }

  async #refreshOthers(engine: Engine): Promise<void> {
    const others = healthyOf(this.#engines.active).filter((other) => other !== engine);
    await refreshAll(others, 'networks');
  }
}

/** Whether several engines share the network. */
export function isShared({ Scope }: NetworkRecord): boolean {
  return Scope !== 'local';
}

/** Splits a name such as `n1/data` into the engine and the name itself. */
export function splitName(text: string): { readonly engine: string | undefined; readonly name: string } {
  const at = text.indexOf('/');
  return at <= 0 ? { engine: undefined, name: text } : { engine: text.slice(0, at), name: text.slice(at + 1) };
}
