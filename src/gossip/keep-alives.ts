import { canceled, LinkedController, SECOND_MS, sleep, type Clock } from '../base/index.js';
import type { Background } from './background.js';
import type { Exchanges } from './exchanges.js';
import { hasAdditions, type GossipMember } from './members.js';
import type { KeepAliveEnd } from './transport.js';

/** Pause after keep-alives that could not be started. */
const RETRY_MS = 5 * SECOND_MS;

interface KeepAlive {
  readonly stop: AbortController;
  isRunning: boolean;
}

export interface KeepAlivesDeps {
  readonly clock: Clock;
  readonly exchanges: Pick<Exchanges, 'keepAlive'>;
  readonly background: Background;
  /** Called when the kernel no longer watches a member that it should watch. */
  readonly onEnded: (name: string, end: KeepAliveEnd) => void;
}

/** Has the kernel watch the hosts of some members with TCP keep-alives, which wake neither process. */
export class KeepAlives {
  readonly #byName = new Map<string, KeepAlive>();

  constructor(private readonly deps: KeepAlivesDeps) {}

  /** Starts keep-alives to these members if all take them, and stops the others. Returns whether all of them run. */
  cover(members: readonly GossipMember[]): boolean {
    const wanted = members.every(hasAdditions) ? members : [];
    for (const [name, { stop }] of this.#byName) {
      if (!wanted.some((member) => member.name === name)) stop.abort(canceled('the keep-alive'));
    }
    for (const member of wanted) {
      if (!this.#byName.has(member.name)) this.deps.background.start((signal) => this.#keep(member, signal));
    }
    return members.every(({ name }) => this.#byName.get(name)?.isRunning === true);
  }

  async #keep(member: GossipMember, signal: AbortSignal): Promise<void> {
    const { clock, exchanges, onEnded } = this.deps;
    const keepAlive: KeepAlive = { stop: new AbortController(), isRunning: false };
    using linked = new LinkedController(signal, keepAlive.stop.signal);
    this.#byName.set(member.name, keepAlive);
    try {
      const end = await exchanges.keepAlive(member, () => (keepAlive.isRunning = true), linked.signal);
      if (keepAlive.isRunning) onEnded(member.name, end);
      else await sleep(clock, RETRY_MS, linked.signal);
    } catch (error) {
      if (!linked.signal.aborted) throw error;
    } finally {
      this.#byName.delete(member.name);
    }
  }
}
