import {
  aborted,
  canceled,
  Code,
  LinkedController,
  type SwarmError,
  type Clock,
  type Logger,
  type Timer,
} from '../../base/index.js';
import { lostLeadership, RAFT_TEXTS, type GroupStatus, type RaftGroup } from '../../consensus/group/index.js';
import { errorOfKind, type RpcChannel, type RpcNetwork, type TlsIdentitySource } from '../../rpc/index.js';

/** How often to check for a leader if no event announces one. Source: SwarmKit. */
const POLL_PERIOD_MS = 1_000;

/** Maximum time that a call waits for a leader: SwarmKit's timeout for a request, 5 s plus 20 ticks. */
const LEADER_WAIT_MS = 25_000;

/** Time for calls in progress at a former leader to finish. */
const FAREWELL_MS = 500;

export interface LeaderConnectionDeps {
  readonly group: Pick<RaftGroup, 'isLeading' | 'status' | 'subscribe'>;
  readonly network: RpcNetwork;
  readonly identity: TlsIdentitySource;
  readonly clock: Clock;
  readonly log: Logger;
}

/** The leader: this manager, or another one with a channel to it. */
export type Leader = { readonly kind: 'self' } | ({ readonly kind: 'other' } & Omit<OpenChannel, 'close'>);

interface OpenChannel {
  readonly addr: string;
  readonly channel: RpcChannel;
  /** A second connection for tunnels, so that no heartbeat waits behind their data. */
  readonly bulk: () => RpcChannel;
  readonly close: () => void;
}

const SELF: Leader = { kind: 'self' };

/** The connection to the leader of the group. All forwarded calls share it. */
export class LeaderConnection {
  readonly #deps: LeaderConnectionDeps;
  readonly #subscription: Disposable;
  readonly #closed = new LinkedController();
  /** Aborts what this manager serves as leader. Each period of leadership has its own. */
  #leadership: LinkedController;
  /** False from an election until {@link beginServing}. */
  #isServing = false;
  /** Wakes the calls that wait in {@link find}. */
  readonly #waiting = new Set<() => void>();
  #current: OpenChannel | undefined;
  /** Connections to former leaders, kept until their calls have had time to finish. */
  readonly #former = new Map<OpenChannel, Timer>();

  constructor(deps: LeaderConnectionDeps) {
    this.#deps = deps;
    this.#leadership = new LinkedController(this.#closed.signal);
    this.#subscription = deps.group.subscribe(() => this.#check());
  }

  /** Aborts when this manager stops leading. */
  get leadership(): AbortSignal {
    return this.#leadership.signal;
  }

  /** Lets this manager handle calls until it stops leading. Before that, they would read objects in earlier forms. */
  beginServing(): void {
    this.#isServing = this.#deps.group.isLeading;
    for (const wake of this.#waiting) wake();
  }

  /**
   * Finds the leader. Waits when there is none at the moment, or when this manager leads and does not serve yet.
   * @throws SwarmError Unknown with SwarmKit's text once the quorum is lost; Unavailable when no leader appears.
   */
  async find(signal: AbortSignal): Promise<Leader> {
    const { group, clock } = this.#deps;
    const endMs = clock.monotonicMs() + LEADER_WAIT_MS;
    for (;;) {
      signal.throwIfAborted();
      this.#closed.signal.throwIfAborted();
      if (this.isSelf) return SELF;
      const status = group.status();
      const leader = status.isLeaderSilent ? undefined : this.#leaderOf(status);
      if (leader !== undefined) return leader;
      // SwarmKit returns a plain error here, and clients see it as code Unknown.
      if (status.hasLostQuorum) throw errorOfKind('no-leader', Code.UNKNOWN, RAFT_TEXTS.lostQuorum);
      if (clock.monotonicMs() >= endMs) throw errorOfKind('no-leader', Code.UNAVAILABLE, RAFT_TEXTS.noLeader);
      await this.#change(signal);
    }
  }

  /** Whether {@link find} would find this manager at once. */
  get isSelf(): boolean {
    return this.#isServing && this.#deps.group.isLeading && !this.#closed.signal.aborted;
  }

  /** Whether this manager leads, and does not serve yet. */
  get isMigrating(): boolean {
    return !this.#isServing && this.#deps.group.isLeading;
  }

  /** Ends the streams that this manager serves as leader, as a loss of leadership does. */
  endStreams(reason: SwarmError): void {
    this.#leadership.abort(reason);
    this.#leadership[Symbol.dispose]();
    this.#leadership = new LinkedController(this.#closed.signal);
  }

  /** Closes all connections, and ends everything that is served as leader. */
  close(): void {
    this.#subscription[Symbol.dispose]();
    this.#closed.abort(canceled('the manager'));
    this.#current?.close();
    this.#current = undefined;
    for (const [former, timer] of this.#former) {
      timer.cancel();
      former.close();
    }
    this.#former.clear();
  }

  #leaderOf(status: GroupStatus): Leader | undefined {
    const addr = leaderAddr(status);
    if (addr === undefined) return undefined;
    if (this.#current?.addr !== addr) {
      this.#dismiss();
      this.#current = openChannel(addr, this.#deps);
    }
    return { kind: 'other', ...this.#current };
  }

  #wasLeading = false;

  #check(): void {
    const status = this.#deps.group.status();
    if (this.#wasLeading && !status.isLeading) {
      this.endStreams(lostLeadership());
    }
    this.#wasLeading = status.isLeading;
    this.#isServing &&= status.isLeading;
    // While there is no leader, keep the connection to the last one, which may be elected again.
    const addr = leaderAddr(status);
    if (this.#current !== undefined && (status.isLeading || (addr !== undefined && addr !== this.#current.addr))) {
      this.#dismiss();
    }
  }

  #dismiss(): void {
    const former = this.#current;
    if (former === undefined) return;
    this.#current = undefined;
    const timer = this.#deps.clock.setTimer(FAREWELL_MS, () => {
      this.#former.delete(former);
      former.close();
    });
    this.#former.set(former, timer);
  }

  /** Waits for a change of the group, for one second at most. */
  async #change(signal: AbortSignal): Promise<void> {
    using waiting = new LinkedController(signal);
    const wake = (): void => waiting.abort(undefined);
    const timer = this.#deps.clock.setTimer(POLL_PERIOD_MS, wake);
    this.#closed.signal.addEventListener('abort', wake, { once: true });
    using _subscription = this.#deps.group.subscribe(wake);
    this.#waiting.add(wake);
    await aborted(waiting.signal);
    this.#waiting.delete(wake);
    timer.cancel();
    this.#closed.signal.removeEventListener('abort', wake);
  }
}

function openChannel(addr: string, { network, identity }: LeaderConnectionDeps): OpenChannel {
  const dial = (): RpcChannel => network.dial(addr, { kind: 'mutual', identity });
  const channel = dial();
  let bulk: RpcChannel | undefined;
  const close = (): void => {
    channel.close();
    bulk?.close();
  };
  return { addr, channel, bulk: () => (bulk ??= dial()), close };
}

/** Address of another member that leads; undefined when none is known. */
function leaderAddr({ leaderId, memberId, members }: GroupStatus): string | undefined {
  if (leaderId === 0n || leaderId === memberId) return undefined;
  const addr = members.find(({ raftId }) => raftId === leaderId)?.addr;
  return addr === '' ? undefined : addr;
}
