import { invalid } from '../../base/index.js';
import {
  Filters,
  jsonListResponse,
  jsonResponse,
  type HttpRequest,
  type HttpResponse,
  type PassOn,
} from '../../engine-api/index.js';
import type { At, Cluster } from '../cluster/types.js';
import type { NetworkRecord } from '../model/index.js';
import { refuseUnhealthy } from './containers.js';
import { ask, passTo, type ApiContext } from './context.js';
import { readObject } from './exchange.js';
import { nameTest } from './name-filter.js';
import { matchesLabels } from './pattern.js';
import { missing } from './refusal.js';

const KEYS = ['dangling', 'driver', 'id', 'label', 'name', 'node', 'scope', 'type'];
const BUILT_IN = ['bridge', 'host', 'none'];

/**
 * The networks of all engines that match the filters, without duplicates; local ones have their engine's name in front.
 */
export function selectNetworks(query: URLSearchParams, engines: Cluster['engines']): readonly NetworkRecord[] {
  const test = networkTest(readFilters(query), engines);
  const byId = new Map<string, At<NetworkRecord>>();
  for (const engine of engines.active) {
    for (const it of engine.view.networks) {
      const known = byId.get(it.Id);
      byId.set(it.Id, { engine: known?.engine ?? engine, it: withContainers(known?.it ?? it, it.Containers) });
    }
  }
  return [...byId.values()]
    .filter(test)
    .map(presentNetwork)
    .sort((left, right) => (left.Name < right.Name ? -1 : 1));
}

function readFilters(query: URLSearchParams): Filters {
  const filters = Filters.parse(query, KEYS);
  for (const type of filters.get('type')) {
    if (type !== 'custom' && type !== 'builtin') throw invalid(`Invalid filter: 'type'='${type}'`);
  }
  return filters;
}

function networkTest(filters: Filters, engines: Cluster['engines']): (network: At<NetworkRecord>) => boolean {
  const isUnused = filters.boolean('dangling');
  const isNameFitting = nameTest(filters.get('name'), engines.active);
  return ({ engine, it }) => {
    const isBuiltIn = BUILT_IN.includes(it.Name);
    const isEmpty = !isBuiltIn && Object.keys(it.Containers ?? {}).length === 0;
    return (
      isNameFitting(engine.view, it.Name) &&
      filters.allows('id', (value) => it.Id.startsWith(value)) &&
      filters.allows('driver', (value) => value === it.Driver) &&
      filters.allows('scope', (value) => value === it.Scope) &&
      filters.allows('type', (value) => (value === 'builtin') === isBuiltIn) &&
      filters.allows('node', (value) => value === engine.view.name || value === engine.view.id) &&
      matchesLabels(filters.get('label'), it.Labels) &&
      (isUnused === undefined || isUnused === isEmpty)
    );
  };
}

function presentNetwork({ engine, it }: At<NetworkRecord>): NetworkRecord {
  return it.Scope === 'local' ? { ...it, Name: `${engine.view.name}/${it.Name}` } : it;
}

/**
 * Merges the containers that engines list for a network. An engine lists its own by id, and those of other engines
 * again by the id of their endpoint.
 */
export function withContainers(network: NetworkRecord, others: NetworkRecord['Containers']): NetworkRecord {
  const byEndpoint = new Map<string, readonly [string, Readonly<Record<string, unknown>>]>();
  for (const [key, container] of [...Object.entries(network.Containers ?? {}), ...Object.entries(others ?? {})]) {
    const endpoint = (container['EndpointID'] ?? key) as string;
    if (!byEndpoint.has(endpoint) || !key.includes(endpoint)) byEndpoint.set(endpoint, [key, container]);
  }
  return { ...network, Containers: Object.fromEntries(byEndpoint.values()) };
}

/** `GET /networks` */
export async function listNetworks({ cluster, clock }: ApiContext, { query }: HttpRequest): Promise<HttpResponse> {
  return jsonListResponse(selectNetworks(query, cluster.engines), (network) => network, clock);
}

/** `GET /networks/{name}`: the engine's current answer, with the containers on other engines. */
export async function inspectNetwork(context: ApiContext, request: HttpRequest): Promise<HttpResponse> {
  const { engine, it } = find(context, request.params['name'] as string);
  const call = { method: 'GET', path: `/networks/${it.Id}`, query: Object.fromEntries(request.query) } as const;
  const current = engine.view.state === 'healthy' ? await ask<NetworkRecord>(engine, request, call) : it;
  const others = context.cluster.engines.active.filter((other) => other !== engine);
  const same = others.flatMap(({ view }) => view.networks.filter(({ Id }) => Id === it.Id));
  return jsonResponse(
    200,
    same.reduce((network, { Containers }) => withContainers(network, Containers), withContainers(current, null)),
  );
}

function find({ cluster }: ApiContext, name: string): At<NetworkRecord> {
  const network = cluster.network(name);
  if (network === undefined) throw missing(`No such network: ${name}`);
  return network;
}

/** `POST /networks/create` */
export async function createNetwork({ cluster }: ApiContext, request: HttpRequest): Promise<HttpResponse> {
  return jsonResponse(201, await cluster.createNetwork(await readObject(request), request.signal));
}

/** `DELETE /networks/{name}` */
export async function removeNetwork(context: ApiContext, request: HttpRequest): Promise<HttpResponse> {
  const name = request.params['name'] as string;
  const network = context.cluster.network(name);
  if (network === undefined) throw missing(`No such network ${name}`);
  await context.cluster.removeNetwork(network, request.signal);
  return { status: 204 };
}

/** `POST /networks/{name}/connect`: passed to the container's engine. */
export async function connectNetwork(context: ApiContext, request: HttpRequest): Promise<PassOn> {
  const { it: network } = find(context, request.params['name'] as string);
  const given = await readObject(request);
  const name = containerOf(given);
  const container = context.cluster.container(name);
  if (container === undefined) throw missing(`No such container: ${name}`);
  const { engine, it } = container;
  refuseUnhealthy(name, engine);
  const body = new TextEncoder().encode(JSON.stringify({ ...given, Container: it.id }));
  const settle = async (): Promise<void> =>
    void (await Promise.allSettled([engine.refresh('networks'), engine.refreshContainer(it.id)]));
  return passTo(engine, request, { path: `/networks/${network.Id}/connect`, body, settle });
}

function containerOf(body: Readonly<Record<string, unknown>>): string {
  const { Container: name } = body;
  if (typeof name !== 'string' || name === '') throw missing('Container is not specified');
  return name;
}

/** `POST /networks/{name}/disconnect` */
export async function disconnectNetwork(context: ApiContext, request: HttpRequest): Promise<HttpResponse> {
  const name = request.params['name'] as string;
  find(context, name);
  const body = await readObject(request);
  await context.cluster.disconnect(name, containerOf(body), body['Force'] === true, request.signal);
  return { status: 204 };
}
