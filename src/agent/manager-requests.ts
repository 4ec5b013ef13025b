import { AgentRequests } from '../api/index.js';
import { aborted, Code, isSwarmError, runTogether, untilAborted } from '../base/index.js';
import type { Cleaner } from '../features/disks/agent/index.js';
import { imageTaker, type ImageOffersDeps } from '../features/images/agent/image-offers.js';
import { probeTaker, type ProbeOrderDeps } from '../features/paths/agent/probe-orders.js';
import type { AgentTunnels } from '../features/tunnels/agent/tunnels.js';
import { UsageReports, type UsageReportDeps } from '../features/usage/agent/usage-reports.js';
import { createClient, type RpcChannel } from '../rpc/index.js';
import type { RequestTaker } from './request-taker.js';

export type ManagerRequestsDeps = UsageReportDeps &
  ImageOffersDeps &
  ProbeOrderDeps & { readonly tunnels?: AgentTunnels; readonly cleaner?: Cleaner | undefined };

/**
 * Does what the leader asks for beyond SwarmKit's protocol. Runs until the signal aborts or the stream of requests
 * ends. Managers that have no such requests, such as stock ones, are left alone.
 */
export async function answerRequests(
  channel: RpcChannel,
  deps: ManagerRequestsDeps,
  signal: AbortSignal,
): Promise<void> {
  const takers: readonly RequestTaker[] = [
    deps.executor.usage && new UsageReports(deps),
    deps.executor.images && imageTaker(channel, deps),
    probeTaker(channel, deps),
    deps.tunnels,
    deps.cleaner,
  ].filter((taker) => taker !== undefined);
  try {
    await runTogether(signal, [
      ...takers.map((taker) => (inner: AbortSignal) => taker.run?.(channel, inner) ?? aborted(inner)),
      (inner) => listen(channel, takers, inner),
    ]);
  } catch (error) {
    if (!isSwarmError(error, Code.UNIMPLEMENTED)) throw error;
    await aborted(signal);
  }
}

async function listen(channel: RpcChannel, takers: readonly RequestTaker[], signal: AbortSignal): Promise<void> {
  const running = new Set<Promise<void>>();
  try {
    const able = Object.fromEntries(takers.map(({ takes }) => [takes.ability, true]));
    const requests = createClient(AgentRequests, channel).listen(able, { signal });
    for await (const { request } of untilAborted(requests, signal)) {
      if (request.case === undefined) continue;
      const work = takers.find(({ takes }) => takes.kind === request.case)?.take(request.value, signal);
      const tracked: Promise<void> = Promise.resolve(work).finally(() => running.delete(tracked));
      running.add(tracked);
    }
  } finally {
    for (const taker of takers) taker.endSession?.();
    await Promise.all(running);
  }
}
