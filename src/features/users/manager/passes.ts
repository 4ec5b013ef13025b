import { minuteText, msFromTimestamp, type User } from '../../../api/index.js';
import { Code, SwarmError, type Clock, type Timer } from '../../../base/index.js';
import type { RaftGroup } from '../../../consensus/group/index.js';
import type { Store } from '../../../store/index.js';
import { keepsRights } from './grant.js';
import { actingUser } from './preview-grants.js';
import { userNamed } from './records.js';
import { refusal } from './refusal.js';
import { StartedCommands } from './started-commands.js';

/** How long a manager without a leader still serves users. It would not learn that one was removed. */
const LEADERLESS_MS_MAX = 60_000;

const REVIEW_MS = 1_000;

/** The access of an authenticated user, which all of that user's connections to this manager share. */
export interface Pass {
  /** The current record. It is replaced when the user gains rights. */
  readonly user: User;
  /** Aborts with the reason when the user loses any right. Connections and logins end with it. */
  readonly signal: AbortSignal;
  readonly commands: StartedCommands;
}

interface Deps {
  readonly store: Pick<Store, 'view'>;
  readonly group: Pick<RaftGroup, 'status' | 'subscribe'>;
  readonly clock: Clock;
  /** Called when a pass ends because the user has changed or expired, and not because of this manager's state. */
  readonly onRevoked: (pass: Pass) => void;
}

/** Authenticates users against this manager's copy of the store, and ends their passes when they lose rights. */
export class Passes implements Disposable {
  readonly #deps: Deps;
  readonly #open = new Map<string, Pass & { user: User; readonly life: AbortController }>();
  readonly #leaders: Disposable;
  #leaderlessSinceMs: number | undefined = -Infinity;
  #timer: Timer | undefined;

  constructor(deps: Deps) {
    this.#deps = deps;
    this.#leaders = deps.group.subscribe(() => this.#leaderlessMs());
  }

  has(name: string): boolean {
    return this.#deps.store.view((tx) => userNamed(tx, name)) !== undefined;
  }

  /**
   * @param fingerprint of the client's certificate; undefined for a link to the dashboard.
   * @throws SwarmError PermissionDenied, or Unavailable without a leader.
   */
  admit(name: string, fingerprint: string | undefined): Pass {
    const user = this.#reviewed(name);
    if (user instanceof SwarmError) throw user;
    if (fingerprint !== undefined && fingerprint !== user.fingerprint) {
      throw refusal(user, `this certificate was replaced; use the newer one, or ${renewal(user)}`);
    }
    let pass = this.#open.get(user.name);
    if (pass === undefined) {
      const life = new AbortController();
      pass = { user, life, signal: life.signal, commands: new StartedCommands() };
      this.#open.set(user.name, pass);
      this.#timer ??= this.#deps.clock.setTimer(REVIEW_MS, () => this.review());
    }
    return pass;
  }

  /** Ends the passes that are no longer valid. */
  review(): void {
    for (const name of this.#open.keys()) this.#reviewed(name);
    this.#timer?.cancel();
    this.#timer = this.#open.size === 0 ? undefined : this.#deps.clock.setTimer(REVIEW_MS, () => this.review());
  }

  [Symbol.dispose](): void {
    this.#leaders[Symbol.dispose]();
    this.#timer?.cancel();
    for (const name of this.#open.keys()) this.#end(name, new SwarmError(Code.UNAVAILABLE, 'the manager has stopped'));
  }

  #reviewed(name: string): User | SwarmError {
    const user = this.#validUser(name);
    const pass = this.#open.get(name);
    if (pass === undefined || pass.user === user) return user;
    if (user instanceof SwarmError) this.#end(name, user);
    else if (keepsRights(pass.user, user)) pass.user = user;
    else this.#end(name, refusal(user, 'the permissions or the certificate have changed'));
    return user;
  }

  #validUser(name: string): User | SwarmError {
    if (this.#leaderlessMs() >= LEADERLESS_MS_MAX) {
      const text =
        'this manager has had no leader for a minute, and cannot check users: use another manager, or its socket';
      return new SwarmError(Code.UNAVAILABLE, text);
    }
    const user = this.#deps.store.view((tx) => actingUser(tx, name));
    if (user === undefined) {
      return new SwarmError(
        Code.PERMISSION_DENIED,
        `user ${name} was removed; an admin can run swarmctl user add again`,
      );
    }
    const endMs = msFromTimestamp(user.expires);
    if (this.#deps.clock.nowMs() < endMs) return user;
    return refusal(user, `the certificate expired at ${minuteText(endMs)}; ${renewal(user)}`);
  }

  #leaderlessMs(): number {
    const nowMs = this.#deps.clock.monotonicMs();
    const hasLeader = this.#deps.group.status().leaderId !== 0n;
    this.#leaderlessSinceMs = hasLeader ? undefined : (this.#leaderlessSinceMs ?? nowMs);
    return nowMs - (this.#leaderlessSinceMs ?? nowMs);
  }

  #end(name: string, reason: SwarmError): void {
    const pass = this.#open.get(name);
    pass?.life.abort(reason);
    this.#open.delete(name);
    if (pass !== undefined && reason.code === Code.PERMISSION_DENIED) this.#deps.onRevoked(pass);
  }
}

function renewal({ name }: User): string {
  return `an admin can run: swarmctl user renew ${name} --out DIRECTORY`;
}
