import type { Random } from '../../base/index.js';
import { textOf, type Engine, type Engines, type VolumeRecord } from '../model/index.js';
import { readPlacement } from '../placement/index.js';
import type { Inventory } from './look-up/inventory.js';
import { splitName } from './networks.js';
import { healthyOf, noHealthyNode, onAll, refreshAll, throwRefusals } from './on-all.js';
import type { Placer } from './placer.js';

/**
 * Operations on volumes. A volume has the same name on every engine, so that a container finds its own wherever it
 * starts.
 */
export class Volumes {
  readonly #engines: Engines;
  readonly #inventory: Inventory;
  readonly #placer: Placer;
  readonly #random: Random;

  constructor(engines: Engines, inventory: Inventory, placer: Placer, random: Random) {
    this.#engines = engines;
    this.#inventory = inventory;
    this.#placer = placer;
    this.#random = random;
  }

  /** Creates a volume on all engines that its labels allow, or on one engine if the name is given as `n1/data`. */
  async create(body: Readonly<Record<string, unknown>>, signal: AbortSignal): Promise<VolumeRecord> {
    const { engine, name } = splitName(textOf(body['Name']));
    const given = { ...body, Name: name === '' ? Buffer.from(this.#random.bytes(32)).toString('hex') : name };
    const engines = this.#enginesFor(engine, body['Labels'] as Readonly<Record<string, string>> | null);
    const outcome = await onAll(engines, signal, ({ api }) =>
      api.json<VolumeRecord>({ method: 'POST', path: '/volumes/create', body: given }, signal),
    );
    await refreshAll(
      outcome.done.map((one) => one.engine),
      'volumes',
    );
    throwRefusals(outcome);
    const [first] = outcome.done;
    if (first === undefined) throw noHealthyNode();
    return first.value;
  }

  /** Removes a volume from all reachable engines that have it. */
  async remove(name: string, force: boolean, signal: AbortSignal): Promise<boolean> {
    const found = this.#inventory.volumes(name);
    const reachable = found.filter(({ engine }) => engine.view.state === 'healthy');
    const volumes = new Map((reachable.length > 0 ? reachable : found).map(({ engine, it }) => [engine, it]));
    const outcome = await onAll([...volumes.keys()], signal, (engine) => {
      const path = `/volumes/${encodeURIComponent(volumes.get(engine)?.Name ?? name)}`;
      return engine.api.json({ method: 'DELETE', path, query: { force: force || undefined } }, signal);
    });
    await refreshAll([...volumes.keys()], 'volumes');
    throwRefusals(outcome);
    return outcome.done.length > 0;
  }

  #enginesFor(engine: string | undefined, labels: Readonly<Record<string, string>> | null): readonly Engine[] {
    const request = readPlacement('', { Image: '', Labels: labels }, {});
    if (engine !== undefined) return this.#placer.choose({ ...request, constraints: [`node==${engine}`] }).slice(0, 1);
    const { constraints, affinities, whitelists } = request;
    const isFree = constraints.length + affinities.length + whitelists.length === 0;
    return isFree ? healthyOf(this.#engines.active) : this.#placer.choose(request);
  }
}
