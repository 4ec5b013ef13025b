import { refusal } from '../../../base/index.js';

export interface WebRequest {
  readonly url: string;
  readonly method: 'GET' | 'HEAD' | 'POST';
  /** A signed ACME message. */
  readonly body?: string;
  /** The root certificates to trust instead of the public ones, in PEM. */
  readonly roots?: string;
  /** Connects to this address in place of the URL's host, and accepts any certificate there. */
  readonly address?: string;
}

export interface WebAnswer {
  readonly status: number;
  /** The headers, by their names in lower case. */
  readonly headers: Readonly<Record<string, string | undefined>>;
  readonly body: string;
}

/** The leader's HTTP and DNS client for the internet. It reaches the CA, and probes the swarm's own host names. */
export interface OutsideWeb {
  /** Follows no redirect. Throws FailedPrecondition if this machine has no route to the address. */
  request(request: WebRequest, signal: AbortSignal): Promise<WebAnswer>;
  /** The A and AAAA records of a name. Throws if the name servers cannot tell. */
  addressesOf(name: string, signal: AbortSignal): Promise<readonly string[]>;
}

const refuse = (): Promise<never> => Promise.reject(refusal('this manager has no HTTP client'));

/** An `OutsideWeb` that refuses every request, for a manager that was given none. */
export const NO_WEB: OutsideWeb = { request: refuse, addressesOf: refuse };
