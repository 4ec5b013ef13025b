// Runs the URL checks that the leader asks for. A `UrlOrder` is one batch of them.
import { callWithin, RPC_TIMEOUT_MS } from '../../../agent/deadline.js';
import type { RequestTaker } from '../../../agent/request-taker.js';
import type { Worker } from '../../../agent/worker.js';
import { SwarmProxy, type UrlOrder } from '../../../api/index.js';
import { cutAt, errorText, reportBug, type Clock, type FeatureLog } from '../../../base/index.js';
import { createClient, type RpcChannel } from '../../../rpc/index.js';
import { checkPath } from '../model/traefik-monitoring.js';
import { statusCommand } from '../model/traefik.js';
import { BATCHES_MAX } from '../model/url-checks.js';
import { askProxy, runningProxy } from './proxy-task.js';

/**
 * The most check commands that run at once. The leader asks for more only if it has given up on batches that still run;
 * the further batches then get no statuses.
 */
const COMMANDS_MAX = BATCHES_MAX.awaited + BATCHES_MAX.background;

interface UrlOrderDeps {
  readonly worker: Pick<Worker, 'tasks'>;
  readonly clock: Clock;
  readonly log: FeatureLog;
}

/** Returns the agent's handler for the leader's requests to check URLs. */
export function urlTaker(channel: RpcChannel, deps: UrlOrderDeps): RequestTaker {
  const logFailure = (error: unknown): undefined => {
    reportBug(deps.log, error);
    deps.log.debug({ error: errorText(error) }, 'cannot check URLs');
  };
  let runningCommands = 0;
  const check = async (order: UrlOrder, signal: AbortSignal): Promise<number[]> => {
    if (runningCommands >= COMMANDS_MAX) return [];
    runningCommands++;
    return statusesOf(order, deps, signal).finally(() => runningCommands--);
  };
  const urlOrder = async (order: UrlOrder, signal: AbortSignal): Promise<void> => {
    const statuses = (await check(order, signal).catch(logFailure)) ?? [];
    await callWithin(deps.clock, RPC_TIMEOUT_MS, signal, (call) =>
      createClient(SwarmProxy, channel).reportUrls({ orderId: order.id, statuses }, call),
    ).catch(logFailure);
  };
  return { abilities: ['checksUrls'], takes: { urlOrder } };
}

/** The HTTP status of each target, or 0 if the proxy could not send the request. */
async function statusesOf({ targets }: UrlOrder, { worker, clock }: UrlOrderDeps, signal: AbortSignal) {
  const proxy = runningProxy(worker);
  if (proxy === undefined) return [];
  const lines = await askProxy(proxy, statusCommand(checkPath(targets)), clock, signal);
  const statuses = new Map(lines.map((line) => cutAt(line, ' ')));
  return targets.map((_target, at) => Number(statuses.get(`${at}`)) || 0);
}
