import type { DescMethod } from '@bufbuild/protobuf';

import { create, Dispatcher, type UpdateTaskStatusRequest } from '../../src/api/index.js';
import { Code, NEVER, SwarmError } from '../../src/base/index.js';
import type { RpcChannel } from '../../src/rpc/index.js';

const REPORT = Dispatcher.method.updateTaskStatus;

/** Limits an agent to what a stock agent does: only SwarmKit's calls, and a call for each status of a task. */
export function withStockProtocol(channel: RpcChannel): RpcChannel {
  const report = reporterOn(channel);
  return {
    async unary(method, request, options) {
      if ((method as DescMethod) !== REPORT) return channel.unary(ofStock(method), request, options);
      report(request as unknown as UpdateTaskStatusRequest);
      return create(method.output);
    },
    serverStream: (method, request, options) => channel.serverStream(ofStock(method), request, options),
    clientStream: async (method, requests, options) => channel.clientStream(ofStock(method), requests, options),
    bidiStream: (method, requests, options) => channel.bidiStream(ofStock(method), requests, options),
    close: () => channel.close(),
  };
}

/**
 * Sends the newest status of each task in the background, because the agent's timeout is meant for one call. A failure
 * ends the session, and the next one reports everything again.
 */
function reporterOn(channel: RpcChannel): (request: UpdateTaskStatusRequest) => void {
  const waiting = new Map<string, UpdateTaskStatusRequest>();
  let sent = Promise.resolve();
  const send = async (): Promise<void> => {
    for (const [taskId, request] of waiting) {
      waiting.delete(taskId);
      await channel.unary(REPORT, request, { signal: NEVER });
    }
  };
  return (request) => {
    for (const update of request.updates) waiting.set(update.taskId, { ...request, updates: [update] });
    sent = sent.then(send).catch(() => channel.close());
  };
}

function ofStock<M extends DescMethod>(method: M): M {
  if (method.parent.typeName.startsWith('docker.swarmkit.')) return method;
  throw new SwarmError(Code.UNIMPLEMENTED, `unknown service ${method.parent.typeName}`);
}
