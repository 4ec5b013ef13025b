import { Code, SwarmError, invalid, isObject } from '../../../base/index.js';

/** Maximum number of clusters on one server, and of addresses in each. */
const CLUSTERS_MAX = 10_000;
const ADDRESSES_MAX = 10_000;

/** How long an address is valid if it was registered without a TTL. */
const DEFAULT_TTL_S = 180;

/** Maximum TTL of an address: a year. */
const TTL_S_MAX = 31_536_000;

/** Contents of the state file: by token, the expiry of each address in milliseconds since 1970. */
export type ClustersJson = Readonly<Record<string, Readonly<Record<string, number>>>>;

/** The clusters of a token server, with their registered addresses. */
export class Clusters {
  readonly #clusters = new Map<string, Map<string, number>>();

  /** @throws SwarmError DataLoss for anything that {@link toJson} did not write. */
  static fromJson(json: unknown): Clusters {
    const clusters = new Clusters();
    if (!isObject(json)) throw damaged();
    for (const [token, addresses] of Object.entries(json)) {
      if (!isObject(addresses)) throw damaged();
      const ends = Object.entries(addresses).map(([address, end]) => {
        if (typeof end !== 'number') throw damaged();
        return [address, end] as const;
      });
      clusters.#clusters.set(token, new Map(ends));
    }
    return clusters;
  }

  toJson(): ClustersJson {
    const entries = [...this.#clusters].map(([token, addresses]) => [token, Object.fromEntries(addresses)]);
    return Object.fromEntries(entries) as ClustersJson;
  }

  create(token: string): void {
    if (this.#clusters.size >= CLUSTERS_MAX)
      throw new SwarmError(Code.RESOURCE_EXHAUSTED, `this server keeps no more than ${CLUSTERS_MAX} clusters`);
    this.#clusters.set(token, new Map());
  }

  /** The addresses that are valid at this time, sorted; undefined if the cluster does not exist. */
  addresses(token: string, nowMs: number): readonly string[] | undefined {
    const addresses = this.#clusters.get(token);
    if (addresses === undefined) return undefined;
    for (const [address, end] of addresses) if (end <= nowMs) addresses.delete(address);
    return [...addresses.keys()].toSorted();
  }

  /** Registers an address for `ttl` seconds. False if the cluster does not exist. */
  register(token: string, address: string, ttl: string | null, nowMs: number): boolean {
    const addresses = this.#clusters.get(token);
    if (addresses === undefined) return false;
    if (ttl !== null && !/^\d+$/.test(ttl)) throw invalid('ttl must be a whole number of seconds, such as ?ttl=180');
    if (!addresses.has(address) && (this.addresses(token, nowMs)?.length ?? 0) >= ADDRESSES_MAX)
      throw new SwarmError(Code.RESOURCE_EXHAUSTED, `a cluster has no more than ${ADDRESSES_MAX} engines`);
    const seconds = Number(ttl ?? 0) === 0 ? DEFAULT_TTL_S : Math.min(Number(ttl), TTL_S_MAX);
    addresses.set(address, nowMs + seconds * 1000);
    return true;
  }
}

function damaged(): SwarmError {
  return new SwarmError(Code.DATA_LOSS, 'it holds something other than the clusters of a token server');
}
