import type { Clock } from '../../base/index.js';
import type { RaftId } from '../../raft/index.js';
import type { Peer } from './peer.js';

/** Pause between two searches for one member, and how long it must be away before the first one. */
const SEARCH_PERIOD_MS = 1_000;

/** Timeout of a request to one member. */
const ASK_TIMEOUT_MS = 2_000;

export interface MovedMembersDeps {
  readonly clock: Clock;
  /** Members that can be asked for addresses. */
  readonly knownPeers: () => readonly Peer[];
  /** The address of a member as the group has recorded it. */
  readonly recorded: (id: RaftId) => string | undefined;
  /** Called with an address at which the member may be. */
  readonly onFound: (id: RaftId, addr: string) => void;
}

interface Search {
  searchedMs: number;
  readonly tried: Set<string>;
}

/**
 * Finds members that send messages, but do not answer at their known address. They moved while this member was away,
 * and stock Docker does not report its own address. This member must answer them to catch
 * up, so it asks the others where they are.
 */
export class MovedMembers {
  readonly #deps: MovedMembersDeps;
  readonly #searches = new Map<RaftId, Search>();
  readonly #life = new AbortController();

  constructor(deps: MovedMembersDeps) {
    this.#deps = deps;
  }

  /** Records that a message came from a member that does not answer at `addr`. */
  heard(id: RaftId, addr: string): void {
    const nowMs = this.#deps.clock.monotonicMs();
    const search = this.#searches.get(id);
    if (search === undefined) {
      this.#searches.set(id, { searchedMs: nowMs, tried: new Set([addr]) });
    } else if (nowMs - search.searchedMs >= SEARCH_PERIOD_MS) {
      search.searchedMs = nowMs;
      void this.#search(id, search);
    }
  }

  /** Forgets a member that answers, or is no member any more. */
  forget(id: RaftId): void {
    this.#searches.delete(id);
  }

  end(): void {
    this.#life.abort();
    this.#searches.clear();
  }

  async #search(id: RaftId, search: Search): Promise<void> {
    const { knownPeers, recorded, onFound } = this.#deps;
    const asked = knownPeers().map((peer) => peer.resolveAddress(id, ASK_TIMEOUT_MS, this.#life.signal));
    const answers = (await Promise.allSettled(asked)).map((answer) =>
      answer.status === 'fulfilled' ? answer.value : '',
    );
    if (this.#searches.get(id) !== search) return;
    const next = [recorded(id) ?? '', ...answers].find((addr) => addr !== '' && !search.tried.has(addr));
    // Members that lag behind name old addresses, so each address is tried again later.
    if (next === undefined) search.tried.clear();
    else {
      search.tried.add(next);
      onFound(id, next);
    }
  }
}
