import { Filters, jsonResponse, looseBoolean, type HttpRequest, type HttpResponse } from '../../engine-api/index.js';
import type { At, Cluster } from '../cluster/types.js';
import { mountsOf, type VolumeRecord } from '../model/index.js';
import { ask, type ApiContext } from './context.js';
import { readObject } from './exchange.js';
import { nameTest } from './name-filter.js';
import { matchesLabels } from './pattern.js';
import { missing } from './refusal.js';

const KEYS = ['dangling', 'driver', 'label', 'name', 'node'];
/** Volumes of this driver belong to a single engine, whatever their names. */
const LOCAL = 'local';

/** The volumes of all engines that match the filters; local ones have their engine's name in front. */
export function selectVolumes(query: URLSearchParams, engines: Cluster['engines']): readonly VolumeRecord[] {
  const filters = Filters.parse(query, KEYS);
  const isUnused = filters.boolean('dangling');
  const used = isUnused === undefined ? new Set<string>() : usedVolumes(engines);
  const isNameFitting = nameTest(filters.get('name'), engines.active);
  const byName = new Map<string, VolumeRecord>();
  for (const engine of engines.active) {
    for (const it of engine.view.volumes) {
      const shown = presentVolume({ engine, it });
      const isShown =
        isNameFitting(engine.view, it.Name) &&
        filters.allows('driver', (value) => value === it.Driver) &&
        filters.allows('node', (value) => value === engine.view.name || value === engine.view.id) &&
        matchesLabels(filters.get('label'), it.Labels) &&
        (isUnused === undefined || isUnused !== used.has(shown.Name));
      if (isShown && !byName.has(shown.Name)) byName.set(shown.Name, shown);
    }
  }
  return [...byName.values()].sort((left, right) => (left.Name < right.Name ? -1 : 1));
}

/** The listed names of volumes in use. A volume that engines share is in use if any of them uses it. */
function usedVolumes(engines: Cluster['engines']): ReadonlySet<string> {
  const used = new Set<string>();
  for (const engine of engines.active) {
    const byName = new Map(engine.view.volumes.map((it) => [it.Name, it]));
    for (const container of engine.view.containers.values()) {
      for (const { Name } of mountsOf(container)) {
        const it = Name === undefined ? undefined : byName.get(Name);
        if (it !== undefined) used.add(presentVolume({ engine, it }).Name);
      }
    }
  }
  return used;
}

/** A volume as lists show it. */
export function presentVolume({ engine, it }: At<VolumeRecord>): VolumeRecord {
  return it.Driver === LOCAL ? { ...it, Name: `${engine.view.name}/${it.Name}` } : it;
}

/** `GET /volumes` */
export async function listVolumes({ cluster }: ApiContext, { query }: HttpRequest): Promise<HttpResponse> {
  return jsonResponse(200, { Volumes: selectVolumes(query, cluster.engines), Warnings: null });
}

/** `GET /volumes/{name}`: the engine's current answer. */
export async function inspectVolume(context: ApiContext, request: HttpRequest): Promise<HttpResponse> {
  const name = request.params['name'] as string;
  const found = context.cluster.volumes(name);
  const best = found.find(({ it }) => it.Driver !== LOCAL) ?? found[0];
  if (best === undefined) throw missing(`No such volume: ${name}`);
  const { engine, it } = best;
  if (engine.view.state !== 'healthy') return jsonResponse(200, it);
  const path = `/volumes/${encodeURIComponent(it.Name)}`;
  return jsonResponse(200, await ask<VolumeRecord>(engine, request, { method: 'GET', path }));
}

/** `POST /volumes/create` */
export async function createVolume({ cluster }: ApiContext, request: HttpRequest): Promise<HttpResponse> {
  return jsonResponse(201, await cluster.createVolume(await readObject(request), request.signal));
}

/** `DELETE /volumes/{name}` */
export async function removeVolume({ cluster }: ApiContext, request: HttpRequest): Promise<HttpResponse> {
  const name = request.params['name'] as string;
  const isFound = await cluster.removeVolumes(name, looseBoolean(request.query, 'force'), request.signal);
  if (!isFound) throw missing(`No such volume ${name}`);
  return { status: 204 };
}
