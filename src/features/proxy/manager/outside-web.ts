import { refusal } from '../../../base/index.js';

export interface WebRequest {
  readonly url: string;
  readonly method: 'GET' | 'HEAD' | 'POST';
  /** A signed message of ACME. */
  readonly body?: string;
  /** PEM, in place of the public roots. */
  readonly roots?: string;
  /** Connects to this address in place of the URL's host, and accepts any certificate there. */
  readonly address?: string;
}

export interface WebAnswer {
  readonly status: number;
  /** By their names in lower case. */
  readonly headers: Readonly<Record<string, string | undefined>>;
  readonly body: string;
}

/** How the leader reaches a CA, and the swarm's own host names. */
export interface OutsideWeb {
  /** Follows no redirect. Throws FailedPrecondition if this machine has no route to the address. */
  request(request: WebRequest, signal: AbortSignal): Promise<WebAnswer>;
  /** The A and AAAA records of a name. Throws if the name servers cannot tell. */
  addressesOf(name: string, signal: AbortSignal): Promise<readonly string[]>;
}

const refuse = (): Promise<never> => Promise.reject(refusal('this manager has no HTTP client'));

export const NO_WEB: OutsideWeb = { request: refuse, addressesOf: refuse };
