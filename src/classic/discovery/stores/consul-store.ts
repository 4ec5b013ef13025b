import { Code, SwarmError } from '../../../base/index.js';
import { jsonOf, unexpected } from './json-reply.js';
import type { Holding, HttpCall, HttpReply, HttpService, KeyStore, Seen, StoreLock } from './types.js';

/** A key as Consul's API returns it. */
interface Pair {
  readonly Key: string;
  /** In base64; null if empty. */
  readonly Value: string | null;
  readonly Session?: string;
}

/**
 * Flags with which Consul's own client marks locks; it refuses to lock a key without them. Source: Consul's API client.
 */
const LOCK_FLAGS = '3304740253564472344';

/** Minimum TTL of a session in Consul. */
const SESSION_MS_MIN = 10_000;

/** Maximum duration of a blocking query. */
const WAIT_S = 55;

/** Consul's HTTP API. Announced addresses and locks are bound to sessions. */
export class ConsulStore implements KeyStore {
  readonly #http: HttpService;

  constructor(http: HttpService) {
    this.#http = http;
  }

  async list(directory: string, signal: AbortSignal): Promise<Seen<readonly string[]>> {
    const path = `${keyPath(directory)}/?recurse`;
    const { pairs, changed } = await readPairs(this.#http, path, signal);
    const isDirectlyBelow = ({ Key }: Pair): boolean => !Key.slice(directory.length + 1).includes('/');
    const values = pairs.filter(isDirectlyBelow).map(valueOf);
    return { value: values.filter((value) => value !== ''), changed };
  }

  async announce(directory: string, value: string, ttlMs: number, signal: AbortSignal): Promise<void> {
    const path = keyPath(`${directory}/${value}`);
    const { pairs } = await readPairs(this.#http, `${path}?consistent`, signal);
    const held = pairs[0]?.Session;
    if (held !== undefined && held !== '' && (await renewSession(this.#http, held, signal))) return;
    // Consul ends a session only after twice its TTL.
    const session = await createSession(this.#http, 'delete', sessionMs(ttlMs), signal);
    if (await acquire(this.#http, path, value, session, signal)) return;
    throw new SwarmError(Code.ABORTED, `consul: another session has just written ${directory}/${value}`);
  }

  async keep(directory: string, value: string, signal: AbortSignal): Promise<void> {
    const reply = await put(this.#http, keyPath(`${directory}/${value}`), value, signal);
    if (reply.status !== 200) throw unexpected(reply, 'consul');
  }

  async drop(directory: string, value: string, signal: AbortSignal): Promise<void> {
    const reply = await this.#http.call({ method: 'DELETE', path: keyPath(`${directory}/${value}`) }, signal);
    if (reply.status !== 200) throw unexpected(reply, 'consul');
  }

  lock(key: string, value: string, ttlMs: number): StoreLock {
    return new ConsulLock(this.#http, keyPath(key), value, sessionMs(ttlMs));
  }

  close(): Promise<void> {
    return Promise.resolve();
  }
}

class ConsulLock implements StoreLock {
  readonly #http: HttpService;
  readonly #path: string;
  readonly #value: string;
  readonly #validMs: number;
  #session: string | undefined;

  constructor(http: HttpService, path: string, value: string, validMs: number) {
    this.#http = http;
    this.#path = path;
    this.#value = value;
    this.#validMs = validMs;
  }

  async attempt(signal: AbortSignal): Promise<Seen<Holding>> {
    if (this.#session !== undefined && !(await renewSession(this.#http, this.#session, signal))) {
      this.#session = undefined;
    }
    this.#session ??= await createSession(this.#http, 'release', this.#validMs, signal);
    const session = this.#session;
    const { pairs, changed } = await readPairs(this.#http, `${this.#path}?consistent`, signal);
    const [pair] = pairs;
    const holder = pair?.Session ?? '';
    const isFree = holder === '';
    const isOurs = isFree ? await acquire(this.#http, this.#path, this.#value, session, signal) : holder === session;
    const validMs = this.#validMs;
    if (isOurs) return { value: { holder: this.#value, isOurs, validMs }, changed };
    return { value: { holder: isFree || pair === undefined ? undefined : valueOf(pair), isOurs, validMs }, changed };
  }

  async release(signal: AbortSignal): Promise<void> {
    const session = this.#session;
    this.#session = undefined;
    if (session === undefined) return;
    await put(this.#http, `${this.#path}?release=${session}&flags=${LOCK_FLAGS}`, '', signal);
    await put(this.#http, `/v1/session/destroy/${session}`, '', signal);
  }
}

function sessionMs(ttlMs: number): number {
  return Math.max(SESSION_MS_MIN, Math.ceil(ttlMs / 2));
}

async function readPairs(
  http: HttpService,
  path: string,
  signal: AbortSignal,
): Promise<{ readonly pairs: readonly Pair[]; readonly changed: Seen<unknown>['changed'] }> {
  const reply = await http.call({ method: 'GET', path }, signal);
  if (reply.status !== 200 && reply.status !== 404) throw unexpected(reply, 'consul');
  // A query with index 0 would not wait, and some versions of Consul report 0 by mistake. Source: Consul's API
  // documentation.
  const index = Math.max(1, Number(reply.headers['x-consul-index'] ?? 0));
  const next: HttpCall = { method: 'GET', path: `${path}&index=${index}&wait=${WAIT_S}s` };
  return {
    pairs: reply.status === 404 ? [] : (jsonOf(reply, 'consul') as readonly Pair[]),
    changed: async (waiting) => void (await http.call(next, waiting)),
  };
}

async function createSession(
  http: HttpService,
  behavior: 'delete' | 'release',
  ttlMs: number,
  signal: AbortSignal,
): Promise<string> {
  const request = { Name: 'docker-swarm', Behavior: behavior, TTL: `${Math.ceil(ttlMs / 1000)}s`, LockDelay: '1ms' };
  const reply = await put(http, '/v1/session/create', JSON.stringify(request), signal);
  if (reply.status !== 200) throw unexpected(reply, 'consul');
  return (jsonOf(reply, 'consul') as { readonly ID: string }).ID;
}

/** False if the session has ended. */
async function renewSession(http: HttpService, session: string, signal: AbortSignal): Promise<boolean> {
  const reply = await put(http, `/v1/session/renew/${session}`, '', signal);
  if (reply.status !== 200 && reply.status !== 404) throw unexpected(reply, 'consul');
  return reply.status === 200;
}

async function acquire(
  http: HttpService,
  path: string,
  value: string,
  session: string,
  signal: AbortSignal,
): Promise<boolean> {
  const reply = await put(http, `${path}?acquire=${session}&flags=${LOCK_FLAGS}`, value, signal);
  if (reply.status !== 200) throw unexpected(reply, 'consul');
  return reply.text.trim() === 'true';
}

function put(http: HttpService, path: string, body: string, signal: AbortSignal): Promise<HttpReply> {
  return http.call({ method: 'PUT', path, body }, signal);
}

function valueOf({ Value }: Pair): string {
  return Buffer.from(Value ?? '', 'base64').toString();
}

function keyPath(key: string): string {
  return `/v1/kv/${key.split('/').map(encodeURIComponent).join('/')}`;
}
