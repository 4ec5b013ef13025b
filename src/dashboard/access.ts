import { createHash } from 'node:crypto';

import { Code, errorText, offAbort, onAbort, SwarmError, type Clock, type Random } from '../base/index.js';
import type { Pass } from '../features/users/manager/index.js';
import type { Role } from './model/rows.js';

/** A link expires if nobody opens it within this time. */
export const LINK_MS = 5 * 60_000;

/** How long an expired link is remembered, so that its user can be told what is wrong with it. */
const REMEMBERED_MS = 24 * 60 * 60_000;

/** Maximum number of links, and of sessions; the oldest are dropped first. */
const ENTRIES_MAX = 1_000;

const SECRET_BYTES = 32;

export const EXPIRED = 'your session has expired';

/** Who gets access, and for how long after opening the link. */
export interface Grant {
  /** Logged with each change. */
  readonly name: string;
  readonly role: Role;
  readonly forMs: number;
  /** For a user, whose present role counts. The link and its session end with the pass. */
  readonly pass?: Pass;
}

export interface LoginSession {
  readonly name: string;
  readonly role: Role;
  readonly endsMs: number;
  readonly pass?: Pass | undefined;
  /** Aborts with the reason of the end. */
  readonly signal: AbortSignal;
  end(reason: string): void;
}

interface Link {
  readonly grant: Grant;
  readonly endsMs: number;
  isUsed: boolean;
}

/** One-time links, and the sessions that they start. Both are kept only in memory, as hashes. */
export class Access {
  readonly #clock: Clock;
  readonly #random: Random;
  readonly #links = new Map<string, Link>();
  readonly #sessions = new Map<string, LoginSession>();
  /** Browsers send cookies to every port of a host, so each server needs its own cookie name. */
  readonly #cookie: string;

  constructor({ clock, random }: { readonly clock: Clock; readonly random: Random }) {
    this.#clock = clock;
    this.#random = random;
    this.#cookie = `swarm_${Buffer.from(random.bytes(6)).toString('hex')}`;
  }

  /** Creates a link and returns its secret part. */
  newCode(grant: Grant): string {
    const code = this.#secret();
    const endsMs = this.#clock.monotonicMs() + LINK_MS;
    this.#sweep();
    add(this.#links, hash(code), { grant, endsMs, isUsed: false });
    return code;
  }

  /** Exchanges the code of a link for the value of a `Set-Cookie` header, or returns why it is refused. */
  redeem(code: string, isSecure: boolean): { readonly cookie: string } | { readonly refusal: string } {
    const link = this.#links.get(hash(code));
    if (link === undefined) return { refusal: 'this link is not complete, or not from this dashboard' };
    if (link.isUsed) return { refusal: 'this link has been used: each works once' };
    const nowMs = this.#clock.monotonicMs();
    if (nowMs >= link.endsMs)
      return { refusal: `this link has expired: each is valid for ${LINK_MS / 60_000} minutes` };
    const { forMs, pass } = link.grant;
    if (pass?.signal.aborted === true) return { refusal: errorText(pass.signal.reason) };
    link.isUsed = true;
    const secret = this.#secret();
    this.#begin(hash(secret), link.grant);
    const life = Number.isFinite(forMs) ? `; Max-Age=${Math.floor(forMs / 1_000)}` : '';
    return {
      cookie: `${this.#cookie}=${secret}; Path=/; HttpOnly; SameSite=Strict${isSecure ? '; Secure' : ''}${life}`,
    };
  }

  /** The session of a `Cookie` header; undefined if there is none or it has ended. */
  session(cookies: string | undefined): LoginSession | undefined {
    const session = this.#sessions.get(hash(this.#secretIn(cookies)));
    return session !== undefined && this.#clock.monotonicMs() < session.endsMs ? session : undefined;
  }

  #begin(key: string, { name, role, forMs, pass }: Grant): void {
    const life = new AbortController();
    const revoke = (): void => end(errorText(pass?.signal.reason));
    if (pass !== undefined) onAbort(pass.signal, revoke);
    const end = (reason: string): void => {
      if (pass !== undefined) offAbort(pass.signal, revoke);
      this.#sessions.delete(key);
      life.abort(new SwarmError(Code.UNAUTHENTICATED, reason));
    };
    const session = {
      name,
      pass,
      get role() {
        return (pass?.user.role as Role | undefined) ?? role;
      },
      endsMs: this.#clock.monotonicMs() + forMs,
      signal: life.signal,
      end,
    };
    add(this.#sessions, key, session)?.end(
      `your session was the oldest of ${ENTRIES_MAX}, and was replaced by a new one`,
    );
  }

  #secretIn(cookies = ''): string {
    const start = `${this.#cookie}=`;
    const pairs = cookies.split(';').map((pair) => pair.trim());
    return pairs.find((pair) => pair.startsWith(start))?.slice(start.length) ?? '';
  }

  #secret(): string {
    return Buffer.from(this.#random.bytes(SECRET_BYTES)).toString('base64url');
  }

  #sweep(): void {
    const nowMs = this.#clock.monotonicMs();
    for (const [key, { endsMs }] of this.#links) if (nowMs - endsMs > REMEMBERED_MS) this.#links.delete(key);
    for (const session of this.#sessions.values()) if (nowMs >= session.endsMs) session.end(EXPIRED);
  }
}

/** Returns the entry that had to free space. */
function add<T>(entries: Map<string, T>, key: string, value: T): T | undefined {
  const [oldest] = entries.set(key, value);
  if (entries.size <= ENTRIES_MAX || oldest === undefined) return undefined;
  entries.delete(oldest[0]);
  return oldest[1];
}

/** Because secrets are hashed, look-ups take the same time for every wrong one. */
function hash(secret: string): string {
  return createHash('sha256').update(secret).digest('base64');
}
