import { Code, refusal, SwarmError } from '../base/index.js';
import type { Node } from '../node/index.js';
import type { RpcChannel } from '../rpc/index.js';

/** A channel to whichever manager the node runs at the time of each call. */
export function ownManagerChannel(currentNode: () => Node | undefined): RpcChannel {
  const channel = (): RpcChannel => {
    const node = currentNode();
    const control = node?.control();
    if (control !== undefined) return control;
    throw noManager(node);
  };
  return {
    unary: async (method, request, options) => channel().unary(method, request, options),
    clientStream: async (method, requests, options) => channel().clientStream(method, requests, options),
    async *serverStream(method, request, options) {
      yield* channel().serverStream(method, request, options);
    },
    async *bidiStream(method, requests, options) {
      yield* channel().bidiStream(method, requests, options);
    },
    // The manager owns its channel.
    close: () => undefined,
  };
}

/** Why the node does not answer as a manager. */
export function noManager(node: Node | undefined): SwarmError {
  const { role, refusal: reason } = node?.view() ?? {};
  if (role === 'swarm-worker') return refusal('this node is a worker: ask a manager, or promote this node');
  return new SwarmError(Code.UNAVAILABLE, reason ?? "this node's manager is not running");
}
