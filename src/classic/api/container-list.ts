import { compareTexts } from '../../base/index.js';
import { looseBoolean, type Filters } from '../../engine-api/index.js';
import type { At, Cluster } from '../cluster/types.js';
import type { ContainerRecord, ContainerSummary, EngineView, PortBindings } from '../model/index.js';
import { containerTest, readContainerFilters } from './container-filter.js';
import { stateWord, statusText } from './container-status.js';
import { missing } from './refusal.js';

/** Containers of this image are agents of the cluster itself. */
const OWN_IMAGE = 'swarm';

type Located = At<ContainerRecord>;

/** The query of `GET /containers/json`. */
export interface ContainerQuery {
  readonly isAll: boolean;
  /** Whether to include stopped containers. */
  readonly isStoppedToo: boolean;
  /** 0: no limit. */
  readonly limit: number;
  readonly filters: Filters;
  /** Only containers older than this one. */
  readonly before: string | undefined;
  /** Only containers newer than this one. */
  readonly since: string | undefined;
}

export function readContainerQuery(query: URLSearchParams): ContainerQuery {
  const filters = readContainerFilters(query);
  const limit = Math.max(0, Number.parseInt(query.get('limit') ?? '', 10) || 0);
  const isAll = looseBoolean(query, 'all') || filters.has('status');
  const before = query.get('before') ?? '';
  return {
    filters,
    isAll,
    // The filter `before` selects only running containers; the older parameter of that name selects all.
    isStoppedToo: isAll || limit > 0 || before !== '',
    limit,
    before: before || filters.get('before')[0],
    since: query.get('since') || filters.get('since')[0],
  };
}

/** The containers of all engines that match the query, newest first. @throws SwarmError NotFound for its `before`. */
export function selectContainers(
  { isAll, isStoppedToo, limit, filters, before, since }: ContainerQuery,
  cluster: Pick<Cluster, 'container' | 'containers' | 'images' | 'engines'>,
): readonly Located[] {
  const test = containerTest(filters, cluster);
  const selected: Located[] = [];
  for (const container of cluster.containers()) {
    const { engine, it } = container;
    const isRunning = it.details.State.Running && engine.view.state === 'healthy';
    if (!isRunning && !isStoppedToo) continue;
    if (!isAll && it.summary.Image.split(':')[0] === OWN_IMAGE) continue;
    if (test(container)) selected.push(container);
  }
  const [oldest, youngest] = [since, before].map((text) => (text === undefined ? undefined : find(text, cluster)));
  const within = selected.filter(
    (container) =>
      (youngest === undefined || byAge(youngest, container) < 0) &&
      (oldest === undefined || byAge(container, oldest) < 0),
  );
  const sorted = within.sort(byAge);
  return limit > 0 ? sorted.slice(0, limit) : sorted;
}

function find(text: string, cluster: Pick<Cluster, 'container'>): Located {
  const found = cluster.container(text);
  if (found === undefined) throw missing(`No such container ${text}`);
  return found;
}

/** Newest first. */
function byAge(left: Located, right: Located): number {
  const seconds = right.it.summary.Created - left.it.summary.Created;
  if (seconds !== 0) return seconds;
  return compareTimes(right.it.details.Created, left.it.details.Created) || compareTexts(left.it.id, right.it.id);
}

/** Engines omit trailing zeros, and `Z` sorts after all digits. */
function compareTimes(left = '', right = ''): number {
  return left === right ? 0 : compareTexts(left.replace('Z', ''), right.replace('Z', ''));
}

/** A container as clients see it: its names start with the engine's, and its status is current. */
export function presentContainer({ engine: { view }, it }: Located, nowMs: number): ContainerSummary {
  const { summary, details } = it;
  return {
    ...summary,
    Names: it.names.map((name) => `/${view.name}${name}`),
    Labels: details.Config.Labels ?? summary.Labels,
    Ports: unique(summary.Ports.map((port) => (isAnyAddress(port.IP) ? { ...port, IP: view.ip } : port))),
    State: stateWord(details.State),
    Status: view.state === 'healthy' ? statusText(details.State, nowMs) : 'Host Down',
  };
}

/** Published ports, with the engine's address for those that are open on all of its addresses. */
export function presentBindings(bindings: PortBindings, { ip }: EngineView): PortBindings {
  const present = (host: HostBinding): HostBinding =>
    host.HostIp === '' || isAnyAddress(host.HostIp) ? { ...host, HostIp: ip } : host;
  return Object.fromEntries(
    Object.entries(bindings).map(([port, hosts]) => [port, hosts === null ? null : unique(hosts.map(present))]),
  );
}

type HostBinding = NonNullable<PortBindings[string]>[number];

/** A port that is open on all addresses is listed for IPv4 and for IPv6. */
function unique<T>(entries: readonly T[]): readonly T[] {
  return entries.length < 2 ? entries : [...new Map(entries.map((entry) => [JSON.stringify(entry), entry])).values()];
}

function isAnyAddress(ip: string | undefined): boolean {
  return ip === '0.0.0.0' || ip === '::';
}
