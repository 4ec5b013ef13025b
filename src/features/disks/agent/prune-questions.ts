import { Prunes, type ListSparedRequest, type ListSparedResponse } from '../../../api/index.js';
import { aborted } from '../../../base/index.js';
import { createClient, type RpcChannel } from '../../../rpc/index.js';

/**
 * Asks the leader which volumes and images the swarm still needs, so that `docker volume prune`, `image prune` and
 * `system prune` on this node can leave them alone.
 */
export class PruneQuestions {
  #channel: RpcChannel | undefined;

  /** Holds the channel to the leader for as long as the agent's session lasts. */
  async run(channel: RpcChannel, signal: AbortSignal): Promise<void> {
    this.#channel = channel;
    await aborted(signal);
    this.#channel = undefined;
    signal.throwIfAborted();
  }

  /** Returns those of the given volumes and images that must not be pruned. Undefined if the agent has no session. */
  async listSpared(request: ListSparedRequest, signal: AbortSignal): Promise<ListSparedResponse | undefined> {
    return await (this.#channel && createClient(Prunes, this.#channel).listSpared(request, { signal }));
  }
}
