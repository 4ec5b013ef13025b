import { Code, orAborted, SwarmError, type Clock } from '../../../base/index.js';
import type { HttpCall, HttpReply, HttpService } from './types.js';

interface Entry {
  readonly Value: string;
  readonly Flags: number;
  readonly Session?: string;
}

/** The query parameters that the stand-in follows. Others would change a call's meaning, so it refuses them. */
const PARAMETERS: ReadonlySet<string> = new Set([
  'acquire',
  'consistent',
  'flags',
  'index',
  'recurse',
  'release',
  'wait',
]);

interface ConsulSession {
  readonly behavior: string;
  readonly ttlMs: number;
  endMs: number;
}

/**
 * An in-memory stand-in for a Consul agent, with keys, blocking queries and sessions as its HTTP API documents them.
 * Sessions end after twice their TTL, which is the latest that Consul allows.
 */
export class ConsulStandIn implements HttpService {
  readonly #clock: Clock;
  readonly #keys = new Map<string, Entry>();
  readonly #sessions = new Map<string, ConsulSession>();
  #index = 1;
  #changed = Promise.withResolvers<void>();
  #sessionsMade = 0;
  /** While true, nothing responds. */
  isAway = false;
  /** Whether responses have the index 0, a known mistake of some versions. */
  isWithoutIndex = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  get sessions(): readonly string[] {
    return [...this.#sessions.keys()];
  }

  /** Ends a session immediately, as an operator can. */
  invalidate(id: string): void {
    const session = this.#sessions.get(id);
    this.#sessions.delete(id);
    for (const [key, entry] of this.#keys) {
      if (entry.Session !== id) continue;
      if (session?.behavior === 'delete') this.#keys.delete(key);
      else this.#keys.set(key, { Value: entry.Value, Flags: entry.Flags });
    }
    this.#change();
  }

  async call({ method, path, body = '' }: HttpCall, signal: AbortSignal): Promise<HttpReply> {
    if (this.isAway) throw new SwarmError(Code.UNAVAILABLE, 'the stand-in is away');
    this.#expire();
    const url = new URL(path, 'http://consul');
    const [, , kind = '', ...rest] = url.pathname.split('/').map(decodeURIComponent);
    if (kind === 'session') return this.#session(rest, body);
    const key = rest.join('/');
    const query = url.searchParams;
    const unknown = [...query.keys()].find((name) => !PARAMETERS.has(name));
    if (unknown !== undefined) throw new Error(`the stand-in for Consul does not know the parameter ${unknown}`);
    if (method === 'PUT') return this.#put(key, query, body);
    if (method === 'DELETE') return this.#delete(key);
    // An index that is ahead waits, too: it is from before the servers were restored from a backup.
    if (Number(query.get('index') ?? 0) >= this.#index)
      await this.#wait(Number.parseInt(query.get('wait') ?? '300', 10) * 1000, signal);
    return this.#get(key, query.has('recurse'));
  }

  // oxlint-disable-next-line require-yield
  async *lines(): AsyncGenerator<string, void, undefined> {
    throw new Error('consul has no answers without an end');
  }

  #get(key: string, isTree: boolean): HttpReply {
    const found = [...this.#keys]
      .filter(([each]) => (isTree ? each.startsWith(key) : each === key))
      .sort(([a], [b]) => (a < b ? -1 : 1));
    const pairs = found.map(([Key, { Value, ...rest }]) => {
      return {
        Key,
        Value: Value === '' ? null : Buffer.from(Value).toString('base64'),
        ModifyIndex: this.#index,
        ...rest,
      };
    });
    return this.#reply(pairs.length === 0 ? 404 : 200, pairs.length === 0 ? '' : JSON.stringify(pairs));
  }

  #delete(key: string): HttpReply {
    this.#keys.delete(key);
    this.#change();
    return this.#reply(200, 'true');
  }

  #put(key: string, query: URLSearchParams, Value: string): HttpReply {
    const Flags = Number(query.get('flags') ?? 0);
    const acquire = query.get('acquire');
    const release = query.get('release');
    const held = this.#keys.get(key)?.Session;
    if (acquire !== null && !this.#sessions.has(acquire)) return this.#reply(500, `invalid session "${acquire}"`);
    if (acquire !== null && held !== undefined && held !== acquire) return this.#reply(200, 'false');
    if (release !== null && held !== release) return this.#reply(200, 'false');
    const Session = acquire ?? (release === null ? held : undefined);
    this.#keys.set(key, { Value, Flags, ...(Session === undefined ? {} : { Session }) });
    this.#change();
    return this.#reply(200, 'true');
  }

  #session([verb, id = '']: readonly string[], body: string): HttpReply {
    const session = this.#sessions.get(id);
    if (verb === 'create')
      return this.#createSession(JSON.parse(body) as { readonly TTL: string; readonly Behavior: string });
    if (verb === 'destroy') this.invalidate(id);
    if (verb !== 'renew') return this.#reply(200, 'true');
    if (session === undefined) return this.#reply(404, `Session id '${id}' not found`);
    session.endMs = this.#clock.monotonicMs() + 2 * session.ttlMs;
    return this.#reply(200, JSON.stringify([{ ID: id }]));
  }

  #createSession({ TTL, Behavior }: { readonly TTL: string; readonly Behavior: string }): HttpReply {
    const ttlMs = Number.parseInt(TTL, 10) * 1000;
    if (ttlMs < 10_000 || ttlMs > 86_400_000)
      return this.#reply(400, `Invalid Session TTL '${ttlMs}000000', must be between [10s=24h0m0s]`);
    const ID = `session-${++this.#sessionsMade}`;
    this.#sessions.set(ID, { behavior: Behavior, ttlMs, endMs: this.#clock.monotonicMs() + 2 * ttlMs });
    return this.#reply(200, JSON.stringify({ ID }));
  }

  #expire(): void {
    const nowMs = this.#clock.monotonicMs();
    for (const [id, { endMs }] of this.#sessions) if (endMs <= nowMs) this.invalidate(id);
  }

  /** Waits for the next change, the end of a session, or the timeout. */
  async #wait(ms: number, signal: AbortSignal): Promise<void> {
    const nowMs = this.#clock.monotonicMs();
    const ends = [...this.#sessions.values()].map(({ endMs }) => endMs - nowMs);
    const timer = this.#clock.setTimer(Math.min(ms, ...ends), () => this.#changed.resolve());
    try {
      await orAborted(this.#changed.promise, signal);
      this.#changed = Promise.withResolvers();
      this.#expire();
    } finally {
      timer.cancel();
    }
  }

  #change(): void {
    this.#index++;
    this.#changed.resolve();
    this.#changed = Promise.withResolvers();
  }

  #reply(status: number, text: string): HttpReply {
    return { status, text, headers: { 'x-consul-index': String(this.isWithoutIndex ? 0 : this.#index) } };
  }
}
