import { Health } from '../api/index.js';
import { Code, isSwarmError, newId, refusal, type Random, type SwarmError } from '../base/index.js';
import { createClient, dialManager, type DialDeps, type RpcChannel } from '../rpc/index.js';
import type { HealthServer } from './health/index.js';

/** Timeout of one health check. If no process answers at the address, the start is delayed by this much. */
const ASK_TIMEOUT_MS = 2_000;

export interface DuplicateDetectorDeps extends DialDeps {
  readonly health: Pick<HealthServer, 'set'>;
  readonly random: Random;
}

/**
 * Finds another process that runs as the same node, from a copy of its state directory. Two processes with one member
 * id would vote twice and break each other's promises, so one of them must stop.
 *
 * Every manager answers health checks for two names: its node, and this run of the process. A process that knows the
 * first but not the second is a duplicate. One that knows both is this process, reached by another address.
 */
export class DuplicateDetector {
  readonly #deps: DuplicateDetectorDeps;
  readonly #node: string;
  readonly #run: string;

  constructor(deps: DuplicateDetectorDeps) {
    this.#deps = deps;
    this.#node = `node/${deps.identity.current().peer.nodeId}`;
    this.#run = `run/${newId(deps.random)}`;
    for (const name of [this.#node, this.#run]) deps.health.set(name, 'serving');
  }

  /** @throws SwarmError FailedPrecondition when another process answers at this address as this node. */
  async refuse(addr: string, signal: AbortSignal): Promise<void> {
    using channel = dialManager(this.#deps, addr);
    if ((await knows(channel, this.#node, signal)) !== true) return;
    if ((await knows(channel, this.#run, signal)) === false) throw duplicateError(addr);
  }
}

/** Whether the manager serves this health name; undefined if it gives no clear answer. */
async function knows(channel: RpcChannel, service: string, signal: AbortSignal): Promise<boolean | undefined> {
  try {
    await createClient(Health, channel).check({ service }, { signal, timeoutMs: ASK_TIMEOUT_MS });
    return true;
  } catch (error) {
    signal.throwIfAborted();
    return isSwarmError(error, Code.NOT_FOUND) ? false : undefined;
  }
}

function duplicateError(addr: string): SwarmError {
  const text = `this manager is already running at ${addr}: its state directory was copied, and one member must not be two processes`;
  return refusal(`${text}; stop the other one, or join with a directory of its own`);
}
