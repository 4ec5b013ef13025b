import { jsonOf, unexpected } from './json-reply.js';
import type { Holding, HttpService, KeyStore, Seen, StoreLock } from './types.js';

/** In etcd's JSON, 64-bit numbers are text, keys and values are in base64, and zeros are omitted. */
interface KeyValue {
  readonly key: string;
  readonly value?: string;
  readonly lease?: string;
}

interface Header {
  readonly header: { readonly revision?: string };
}

interface Range extends Header {
  readonly kvs?: readonly KeyValue[];
}

interface Transaction extends Header {
  readonly succeeded?: boolean;
  readonly responses?: readonly { readonly response_range?: { readonly kvs?: readonly KeyValue[] } }[];
}

interface Lease {
  readonly ID?: string;
  readonly TTL?: string;
}

/** etcd's v3 API through the JSON gateway that every server has. */
export class EtcdV3Store implements KeyStore {
  readonly #calls: Calls;

  constructor(http: HttpService) {
    this.#calls = new Calls(http);
  }

  /** Whether the server supports this API. */
  static async isSpoken(http: HttpService, signal: AbortSignal): Promise<boolean> {
    const call = { method: 'POST', path: '/v3/kv/range', body: JSON.stringify({ key: encoded('/') }) } as const;
    return (await http.call(call, signal)).status !== 404;
  }

  async list(directory: string, signal: AbortSignal): Promise<Seen<readonly string[]>> {
    const prefix = `/${directory}/`;
    // `0` follows `/`, so the range ends after all keys that start with the prefix.
    const range = { key: encoded(prefix), range_end: encoded(`/${directory}0`) };
    const { kvs = [], header } = await this.#calls.post<Range>('/v3/kv/range', range, signal);
    const below = kvs.filter(({ key }) => !decoded(key).slice(prefix.length).includes('/'));
    const values = below.map(({ value }) => decoded(value)).filter((value) => value !== '');
    return { value: values, changed: this.#calls.changeAfter(range, header.revision) };
  }

  async announce(directory: string, value: string, ttlMs: number, signal: AbortSignal): Promise<void> {
    const lease = await this.#calls.grant(ttlMs, signal);
    const pair = { key: encoded(`/${directory}/${value}`), value: encoded(value), lease };
    await this.#calls.post('/v3/kv/put', pair, signal);
  }

  async keep(directory: string, value: string, signal: AbortSignal): Promise<void> {
    const pair = { key: encoded(`/${directory}/${value}`), value: encoded(value) };
    await this.#calls.post('/v3/kv/put', pair, signal);
  }

  async drop(directory: string, value: string, signal: AbortSignal): Promise<void> {
    await this.#calls.post('/v3/kv/deleterange', { key: encoded(`/${directory}/${value}`) }, signal);
  }

  lock(key: string, value: string, ttlMs: number): StoreLock {
    return new EtcdV3Lock(this.#calls, encoded(`/${key}`), value, ttlMs);
  }

  close(): Promise<void> {
    return Promise.resolve();
  }
}

class EtcdV3Lock implements StoreLock {
  readonly #calls: Calls;
  readonly #key: string;
  readonly #value: string;
  readonly #ttlMs: number;
  #lease: string | undefined;

  constructor(calls: Calls, key: string, value: string, ttlMs: number) {
    this.#calls = calls;
    this.#key = key;
    this.#value = value;
    this.#ttlMs = ttlMs;
  }

  async attempt(signal: AbortSignal): Promise<Seen<Holding>> {
    if (this.#lease !== undefined && !(await this.#calls.renew(this.#lease, signal))) this.#lease = undefined;
    this.#lease ??= await this.#calls.grant(this.#ttlMs, signal);
    const lease = this.#lease;
    const request = {
      compare: [{ key: this.#key, target: 'CREATE', result: 'EQUAL', create_revision: '0' }],
      success: [{ request_put: { key: this.#key, value: encoded(this.#value), lease } }],
      failure: [{ request_range: { key: this.#key } }],
    };
    const done = await this.#calls.post<Transaction>('/v3/kv/txn', request, signal);
    const held = done.responses?.[0]?.response_range?.kvs?.[0];
    const isOurs = done.succeeded === true || held?.lease === lease;
    const holder = isOurs ? this.#value : held && decoded(held.value);
    const changed = this.#calls.changeAfter({ key: this.#key }, done.header.revision);
    return { value: { holder, isOurs, validMs: leaseSeconds(this.#ttlMs) * 1000 }, changed };
  }

  async release(signal: AbortSignal): Promise<void> {
    const lease = this.#lease;
    this.#lease = undefined;
    if (lease !== undefined) await this.#calls.post('/v3/lease/revoke', { ID: lease }, signal);
  }
}

class Calls {
  readonly #http: HttpService;

  constructor(http: HttpService) {
    this.#http = http;
  }

  async post<T>(path: string, body: object, signal: AbortSignal): Promise<T> {
    const reply = await this.#http.call({ method: 'POST', path, body: JSON.stringify(body) }, signal);
    if (reply.status !== 200) throw unexpected(reply, 'etcd');
    return jsonOf(reply, 'etcd') as T;
  }

  async grant(ttlMs: number, signal: AbortSignal): Promise<string> {
    const { ID = '0' } = await this.post<Lease>('/v3/lease/grant', { TTL: String(leaseSeconds(ttlMs)) }, signal);
    return ID;
  }

  /** False if the lease has ended. */
  async renew(lease: string, signal: AbortSignal): Promise<boolean> {
    const { result } = await this.post<{ readonly result?: Lease }>('/v3/lease/keepalive', { ID: lease }, signal);
    return Number(result?.TTL ?? 0) > 0;
  }

  /** Waits for a change of these keys after the revision. */
  changeAfter(range: object, revision = '0'): Seen<unknown>['changed'] {
    const start_revision = String(BigInt(revision) + 1n);
    const body = JSON.stringify({ create_request: { ...range, start_revision } });
    return async (signal) => {
      for await (const line of this.#http.lines({ method: 'POST', path: '/v3/watch', body }, signal)) {
        const { result } = JSON.parse(line) as {
          readonly result?: { readonly created?: boolean; readonly events?: unknown };
        };
        // etcd first confirms the watch. It cancels it if the revision is forgotten; that means that much has changed.
        if (result?.created !== true || result.events !== undefined) return;
      }
    };
  }
}

function leaseSeconds(ttlMs: number): number {
  return Math.max(1, Math.ceil(ttlMs / 1000));
}

function encoded(text: string): string {
  return Buffer.from(text).toString('base64');
}

function decoded(text = ''): string {
  return Buffer.from(text, 'base64').toString();
}
