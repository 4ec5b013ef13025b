import { AgentRequests, type ProbeOrder } from '../api/index.js';
import { aborted, Code, isSwarmError, runTogether, untilAborted } from '../base/index.js';
import type { Cleaner } from '../features/disks/agent/index.js';
import { takeImage, type ImageOffersDeps } from '../features/images/agent/image-offers.js';
import { followProbeOrder, joinedOrder, type ProbeOrderDeps } from '../features/paths/agent/probe-orders.js';
import type { AgentTunnels } from '../features/tunnels/agent/tunnels.js';
import { UsageReports, type UsageReportDeps } from '../features/usage/agent/usage-reports.js';
import { createClient, type RpcChannel } from '../rpc/index.js';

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
  const { usage, images, paths } = deps.executor;
  const able = { reportsUsage: usage !== undefined, takesImages: images !== undefined };
  if (!able.reportsUsage && !able.takesImages && paths === undefined && deps.tunnels === undefined)
    return aborted(signal);
  const reports = new UsageReports(deps);
  try {
    await runTogether(signal, [
      (inner) => reports.run(channel, inner),
      (inner) => deps.cleaner?.run(channel, inner) ?? aborted(inner),
      (inner) => listen(channel, able, { ...deps, reports }, inner),
    ]);
  } catch (error) {
    if (!isSwarmError(error, Code.UNIMPLEMENTED)) throw error;
    await aborted(signal);
  }
}

async function listen(
  channel: RpcChannel,
  able: { readonly reportsUsage: boolean; readonly takesImages: boolean },
  { reports, ...deps }: ManagerRequestsDeps & { readonly reports: UsageReports },
  signal: AbortSignal,
): Promise<void> {
  let order: ProbeOrder | undefined;
  const running = new Set<Promise<void>>();
  const start = (work: Promise<void>): void => {
    const tracked = work.finally(() => running.delete(tracked));
    running.add(tracked);
  };
  try {
    const requests = createClient(AgentRequests, channel).listen(
      { ...able, takesProbes: true, takesTunnels: deps.tunnels !== undefined, cleansUp: deps.cleaner !== undefined },
      { signal },
    );
    for await (const { request } of untilAborted(requests, signal)) {
      if (request.case === 'usageDemand') reports.demand(request.value);
      if (request.case === 'imageOffer') start(takeImage(channel, request.value, deps, signal));
      if (request.case === 'tunnelOffer' && deps.tunnels) start(deps.tunnels.take(request.value, signal));
      if (request.case === 'cleanupOrder') deps.cleaner?.take(request.value);
      if (request.case !== 'probeOrder') continue;
      order = joinedOrder(order, request.value);
      start(followProbeOrder(channel, order, deps, signal));
    }
  } finally {
    deps.tunnels?.close();
    await Promise.all(running);
  }
}
