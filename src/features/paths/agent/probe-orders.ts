import { callWithin, RPC_TIMEOUT_MS } from '../../../agent/deadline.js';
import type { Executor, ProbeAnswer } from '../../../agent/exec/index.js';
import type { RequestTaker } from '../../../agent/request-taker.js';
import { Paths, type ProbeOrder } from '../../../api/index.js';
import { errorText, within, type Clock, type Logger } from '../../../base/index.js';
import { createClient, type RpcChannel } from '../../../rpc/index.js';

export interface ProbeOrderDeps {
  readonly executor: Pick<Executor, 'paths'>;
  readonly clock: Clock;
  readonly log: Logger;
}

export function probeTaker(channel: RpcChannel, deps: ProbeOrderDeps): RequestTaker {
  let order: ProbeOrder | undefined;
  return {
    abilities: ['takesProbes'],
    takes: {
      probeOrder: (part, signal) => followProbeOrder(channel, (order = joinedOrder(order, part)), deps, signal),
    },
  };
}

/** Takes a step in the leader's check of the paths between nodes. Never throws. */
async function followProbeOrder(
  channel: RpcChannel,
  { id: orderId, step, probes, hasMore }: ProbeOrder,
  { executor, clock, log }: ProbeOrderDeps,
  signal: AbortSignal,
): Promise<void> {
  const take = async (inner: AbortSignal): Promise<ProbeAnswer> =>
    executor.paths?.probe(step, probes, inner) ?? { obstacle: 'swarmd runs no overlay networks there' };
  const answer = hasMore
    ? {}
    : await within(clock, RPC_TIMEOUT_MS, signal, take).catch((error: unknown) => ({
        obstacle: errorText(error),
      }));
  await callWithin(clock, RPC_TIMEOUT_MS, signal, (options) =>
    createClient(Paths, channel).reportProbes({ orderId, ...answer }, options),
  ).catch((error: unknown) => log.debug({ error: errorText(error) }, 'cannot report on probes'));
}

/** A request with the probes of its earlier parts added. */
export function joinedOrder(last: ProbeOrder | undefined, part: ProbeOrder): ProbeOrder {
  return last?.id === part.id ? { ...part, probes: [...last.probes, ...part.probes] } : part;
}
