import type { LocalEndpoint } from './facts.js';
import type { Container, Endpoint, NodeSpec } from './node-spec.js';

/** An endpoint without a container is dropped after this long. An engine that was killed never removes it. */
const ABSENT_MAX_MS = 120_000;
/** The same if it has no task either. The managers may give its address to another. */
const ORPHAN_MAX_MS = 5_000;

export interface SavedEndpoints {
  readonly created: readonly Endpoint[];
  /** Ids of endpoints that are gone, although the spec still lists them. */
  readonly gone: readonly string[];
}

export interface EndpointList {
  readonly endpoints: readonly LocalEndpoint[];
  /** When the first of them is dropped, unless its container appears. */
  readonly expiryMs: number;
}

/** The endpoints of this machine: those that the engine has created here, and those that swarmd has seen running. */
export class Endpoints {
  readonly #created: Map<string, Endpoint>;
  #gone: Set<string>;
  /** By id, in monotonic time. */
  readonly #absentSinceMs = new Map<string, number>();

  constructor(saved: SavedEndpoints | undefined) {
    this.#created = new Map(saved?.created.map((endpoint) => [endpoint.id, endpoint]));
    this.#gone = new Set(saved?.gone);
  }

  get saved(): SavedEndpoints {
    return { created: [...this.#created.values()], gone: [...this.#gone] };
  }

  get(id: string): Endpoint | undefined {
    return this.#created.get(id);
  }

  /** Adds or changes an endpoint. It replaces any other with its address. */
  put(endpoint: Endpoint): void {
    for (const other of this.#created.values()) {
      if (other.id !== endpoint.id && addressKey(other) === addressKey(endpoint)) this.remove(other.id);
    }
    this.#created.set(endpoint.id, endpoint);
  }

  remove(id: string): void {
    this.#created.delete(id);
    this.#absentSinceMs.delete(id);
    this.#gone.add(id);
  }

  /** All endpoints with their tasks. Drops those whose containers have ended. */
  list(spec: NodeSpec, hasContainer: (container: Container) => boolean, nowMs: number): EndpointList {
    const owners = Object.entries(spec.tasks).flatMap(([taskId, task]) =>
      task.attachments.map((attachment) => ({ taskId, task, attachment })),
    );
    const seen = owners.flatMap(({ task: { container }, attachment: { endpoint, networkId, address } }) =>
      container === undefined || endpoint === undefined ? [] : [{ ...endpoint, networkId, address, container }],
    );
    this.#gone = new Set(seen.map(({ id }) => id).filter((id) => this.#gone.has(id)));
    const all = new Map(this.#created);
    for (const endpoint of seen.filter(({ id }) => !this.#gone.has(id))) {
      all.set(endpoint.id, endpoint);
      if (this.#created.has(endpoint.id)) this.#created.set(endpoint.id, endpoint);
    }
    const byAddress = Map.groupBy(owners, ({ attachment }) => addressKey(attachment));
    let expiryMs = Infinity;
    const endpoints = [...all.values()].flatMap((endpoint) => {
      const { id, container } = endpoint;
      const containerExists = container !== undefined && hasContainer(container);
      const sinceMs = this.#absentSinceMs.get(id) ?? nowMs;
      const owner = ownerOf(id, byAddress.get(addressKey(endpoint)) ?? []);
      const absentMaxMs = owner === undefined ? ORPHAN_MAX_MS : ABSENT_MAX_MS;
      const mayAppear = container?.process === undefined && nowMs - sinceMs < absentMaxMs;
      if (containerExists) this.#absentSinceMs.delete(id);
      else if (mayAppear) {
        this.#absentSinceMs.set(id, sinceMs);
        expiryMs = Math.min(expiryMs, sinceMs + absentMaxMs);
      } else {
        this.remove(id);
        return [];
      }
      return [{ ...endpoint, containerExists, ...(owner === undefined ? {} : { owner }) }];
    });
    return { endpoints, expiryMs };
  }
}

type Owner = NonNullable<LocalEndpoint['owner']>;

/** A replacement may wait here with the same address. Of the tasks that have not started, the oldest starts next. */
function ownerOf(endpointId: string, candidates: readonly Owner[]): Owner | undefined {
  if (candidates.length < 2) return candidates[0];
  const unstarted = candidates
    .filter(({ attachment }) => attachment.endpoint === undefined)
    .sort((a, b) => (a.task.heirSinceMs ?? 0) - (b.task.heirSinceMs ?? 0));
  return (
    candidates.find(({ attachment }) => attachment.endpoint?.id === endpointId) ?? unstarted[0] ?? candidates.at(-1)
  );
}

function addressKey({ networkId, address }: Pick<Endpoint, 'networkId' | 'address'>): string {
  return `${networkId} ${address}`;
}
