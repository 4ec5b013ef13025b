import type { HttpPeer, HttpRequest } from '../http/index.js';

/**
 * Tells `docker stack deploy --prune` from `docker stack rm`. Both remove services one by one, with equal requests. But
 * only a deployment has asked for `/info` before, on the same connection, to see whether the node is a manager.
 */
export class DeployingClients {
  readonly #peers = new WeakSet<HttpPeer>();

  sawInfoRequest({ peer, headers }: HttpRequest): void {
    // Other programs keep their connections, and ask for `/info` whenever they like.
    const isDockerCommand = headers.get('user-agent')?.startsWith('Docker-Client/') === true;
    if (peer !== undefined && isDockerCommand) this.#peers.add(peer);
  }

  hasSent({ peer }: HttpRequest): boolean {
    return peer !== undefined && this.#peers.has(peer);
  }
}
