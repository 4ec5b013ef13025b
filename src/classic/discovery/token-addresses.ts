import { Code, SwarmError } from '../../base/index.js';
import { checkedAddresses } from './address-list.js';
import { jsonOf } from './stores/json-reply.js';
import type { HttpService } from './stores/types.js';
import type { AddressSource } from './polled-discovery.js';

/** A cluster on a token server, and how its engines register. */
export interface TokenOptions {
  /** Path below which the server's API is, such as `/v1`. */
  readonly path: string;
  readonly token: string;
  readonly ttlMs: number;
}

/** The addresses that a token server has for a cluster. */
export class TokenAddresses implements AddressSource {
  readonly #options: TokenOptions;
  readonly #http: HttpService;

  constructor(options: TokenOptions, http: HttpService) {
    this.#options = options;
    this.#http = http;
  }

  async read(signal: AbortSignal): Promise<readonly string[]> {
    const reply = await this.#http.call({ method: 'GET', path: this.#cluster() }, signal);
    if (reply.status !== 200) {
      throw new SwarmError(
        Code.UNAVAILABLE,
        `Failed to fetch entries, Discovery service returned ${reply.status} HTTP status code${this.#hint(reply.status)}`,
      );
    }
    const addresses = jsonOf(reply, 'the token server');
    const isList = Array.isArray(addresses) && addresses.every((address) => typeof address === 'string');
    if (addresses !== null && !isList)
      throw new SwarmError(Code.UNAVAILABLE, 'Failed to decode response: the token server gave no list of addresses');
    return checkedAddresses(addresses ?? [], 'the token server');
  }

  async register(addr: string, signal: AbortSignal): Promise<void> {
    const path = `${this.#cluster()}?ttl=${Math.floor(this.#options.ttlMs / 1000)}`;
    const headers = { 'Content-Type': 'application/json' };
    const { status } = await this.#http.call({ method: 'POST', path, headers, body: addr }, signal);
    if (status >= 300) {
      throw new SwarmError(
        Code.UNAVAILABLE,
        `the token server did not accept the address: it returned ${status}${this.#hint(status)}`,
      );
    }
  }

  #cluster(): string {
    return `${this.#options.path}/clusters/${encodeURIComponent(this.#options.token)}`;
  }

  #hint(status: number): string {
    return status === 404 ? ": it does not know this token; 'swarm create' makes one" : '';
  }
}

/** Creates a cluster on a token server. Returns its token. */
export async function createCluster(http: HttpService, path: string, signal: AbortSignal): Promise<string> {
  const { status, text } = await http.call({ method: 'POST', path: `${path}/clusters` }, signal);
  const token = text.trim();
  if (status === 200 && /^[\w-]+$/.test(token)) return token;
  throw new SwarmError(
    Code.UNAVAILABLE,
    `the server answered ${status}, and no token: is it one that 'swarm hub' runs?`,
  );
}
