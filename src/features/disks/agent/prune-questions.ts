import { Prunes, type ListSparedRequest, type ListSparedResponse } from '../../../api/index.js';
import { aborted } from '../../../base/index.js';
import { createClient, type RpcChannel } from '../../../rpc/index.js';

/** Asks the leader what a prune of this node has to spare. */
export class PruneQuestions {
  #channel: RpcChannel | undefined;

  /** Runs as long as a session. */
  async run(channel: RpcChannel, signal: AbortSignal): Promise<void> {
    this.#channel = channel;
    await aborted(signal);
    this.#channel = undefined;
    signal.throwIfAborted();
  }

  /** Undefined without a session. */
  async listSpared(request: ListSparedRequest, signal: AbortSignal): Promise<ListSparedResponse | undefined> {
    return await (this.#channel && createClient(Prunes, this.#channel).listSpared(request, { signal }));
  }
}
