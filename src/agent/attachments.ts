import { hasEnded, ResourceAllocator, type Task } from '../api/index.js';
import { Code, errorText, isSwarmError, sleep, SwarmError, WakeUp, type Clock, type Logger } from '../base/index.js';
import { createClient, type RpcChannel, type RpcClient } from '../rpc/index.js';
import { callWithin, RPC_TIMEOUT_MS } from './deadline.js';
import type { Worker } from './worker.js';

/** Wait before an ended attachment is reported to the managers again, in milliseconds. */
const RETRY_MS = 1_000;

/** A container without a service, and the swarm network to attach it to. */
export interface AttachmentRequest {
  /** Id or name. */
  readonly network: string;
  /** Empty while the container does not exist yet. */
  readonly containerId: string;
  /** Addresses that the user asked for. Empty: any. */
  readonly addresses: readonly string[];
}

export interface NetworkAttachmentsDeps {
  readonly worker: Pick<Worker, 'tasks'>;
  readonly clock: Clock;
  readonly log: Logger;
}

/**
 * Asks managers to attach containers without a service to networks of the swarm. Each attachment becomes a task of this
 * node and lasts until its container is gone.
 */
export class NetworkAttachments {
  readonly #deps: NetworkAttachmentsDeps;
  /** Client of the current session. */
  #client: RpcClient<typeof ResourceAllocator> | undefined;
  /** Ended attachments that no manager has confirmed yet. */
  readonly #ended = new Set<string>();
  readonly #wakeUp = new WakeUp();

  constructor(deps: NetworkAttachmentsDeps) {
    this.#deps = deps;
  }

  /**
   * Returns the id of the attachment's task. Throws NotFound for an unknown network, PermissionDenied for a network
   * that only services may use, Unavailable without a manager.
   */
  async attach({ network, containerId, addresses }: AttachmentRequest, signal: AbortSignal): Promise<string> {
    const client = this.#client;
    if (client === undefined) throw new SwarmError(Code.UNAVAILABLE, 'this node has no session with a manager');
    const request = { containerId, config: { target: network, addresses: [...addresses] } };
    const { attachmentId } = await callWithin(this.#deps.clock, RPC_TIMEOUT_MS, signal, (options) =>
      client.attachNetwork(request, options),
    );
    return attachmentId;
  }

  /** Ends an attachment, as soon as a manager can be reached. */
  detach(attachmentId: string): void {
    this.#ended.add(attachmentId);
    this.#wakeUp.notify();
  }

  /** Detaches an ended task if it is an attachment. Managers do not remove these on their own. */
  release(task: Task): void {
    if (task.spec?.runtime.case === 'attachment') this.detach(task.id);
  }

  /** Runs as long as a session. */
  async run(channel: RpcChannel, signal: AbortSignal): Promise<void> {
    const client = createClient(ResourceAllocator, channel);
    this.#client = client;
    // Some attachments may have ended before this process started.
    for (const { task } of this.#deps.worker.tasks()) if (hasEnded(task)) this.release(task);
    try {
      for (;;) {
        for (const attachmentId of this.#ended) await this.#tell(client, attachmentId, signal);
        if (this.#ended.size > 0) await sleep(this.#deps.clock, RETRY_MS, signal);
        else await this.#wakeUp.wait(signal);
      }
    } finally {
      if (this.#client === client) this.#client = undefined;
    }
  }

  async #tell(client: RpcClient<typeof ResourceAllocator>, attachmentId: string, signal: AbortSignal): Promise<void> {
    try {
      await callWithin(this.#deps.clock, RPC_TIMEOUT_MS, signal, (options) =>
        client.detachNetwork({ attachmentId }, options),
      );
    } catch (error) {
      signal.throwIfAborted();
      if (isSwarmError(error, Code.UNAVAILABLE)) return;
      // Any other refusal means that the attachment does not exist or belongs to another node. Nothing is left to
      // detach.
      this.#deps.log.debug({ 'task.id': attachmentId, error: errorText(error) }, 'cannot release a network attachment');
    }
    this.#ended.delete(attachmentId);
  }
}

export type ContainerAttachments = Pick<NetworkAttachments, 'attach' | 'detach'>;
