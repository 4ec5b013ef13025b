import { AlertSender } from '../../../api/index.js';
import { Code, isSwarmError, within, type Clock } from '../../../base/index.js';
import type { GroupMember, RaftGroup } from '../../../consensus/group/index.js';
import { createClient, dialManager, type DialDeps } from '../../../rpc/index.js';

/**
 * The timeout for asking another manager. It is long, because two managers send if one wrongly thinks the other is
 * down.
 */
const ASK_TIMEOUT_MS = 5_000;

type Answer = 'able' | 'unable' | 'away';

export interface ChoiceDeps extends DialDeps {
  readonly nodeId: string;
  readonly group: Pick<RaftGroup, 'status'>;
  readonly clock: Clock;
}

/**
 * Decides which manager sends alerts: the leader, or, if that is stock, the capable one with the lowest node
 * id.
 */
export class SenderChoice {
  readonly #deps: ChoiceDeps;
  /** The leader's answer, cached for its term, during which its program cannot change. */
  #leader: { readonly term: bigint; readonly answer: Answer } | undefined;

  constructor(deps: ChoiceDeps) {
    this.#deps = deps;
  }

  async isSelf(signal: AbortSignal): Promise<boolean> {
    const { nodeId, group } = this.#deps;
    const { isLeading, leaderId, term, members } = group.status();
    const leader = members.find(({ raftId }) => raftId === leaderId);
    if (leader === undefined || leader.nodeId === nodeId) return isLeading;
    if (this.#leader?.term !== term || this.#leader.answer === 'away') {
      this.#leader = { term, answer: await this.#ask(leader, signal) };
    }
    if (this.#leader.answer !== 'unable') return false;
    const lower = members.filter((member) => member !== leader && member.nodeId < nodeId);
    const answers = await Promise.all(lower.map((member) => this.#ask(member, signal)));
    return !answers.includes('able');
  }

  async #ask({ addr }: GroupMember, signal: AbortSignal): Promise<Answer> {
    using channel = dialManager(this.#deps, addr);
    try {
      const { hasLeader } = await within(this.#deps.clock, ASK_TIMEOUT_MS, signal, (limited) =>
        createClient(AlertSender, channel).checkSender({}, { signal: limited }),
      );
      return hasLeader ? 'able' : 'away';
    } catch (error) {
      signal.throwIfAborted();
      return isSwarmError(error, Code.UNIMPLEMENTED) ? 'unable' : 'away';
    }
  }
}
