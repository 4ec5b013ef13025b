import { callWithin, RPC_TIMEOUT_MS } from '../../../agent/deadline.js';
import type { RequestTaker } from '../../../agent/request-taker.js';
import type { Worker } from '../../../agent/worker.js';
import { SwarmProxy, type UrlOrder } from '../../../api/index.js';
import { cutAt, errorText, within, type Clock, type Logger } from '../../../base/index.js';
import { createClient, type RpcChannel } from '../../../rpc/index.js';
import { checkPath } from '../model/traefik-monitoring.js';
import { statusCommand } from '../model/traefik.js';
import { ANSWER_TIMEOUT_MS } from '../model/url-checks.js';
import { askProxy, runningProxy } from './proxy-task.js';

interface UrlOrderDeps {
  readonly worker: Pick<Worker, 'tasks'>;
  readonly clock: Clock;
  readonly log: Logger;
}

export function urlTaker(channel: RpcChannel, deps: UrlOrderDeps): RequestTaker {
  const note = (error: unknown): undefined => {
    deps.log.debug({ error: errorText(error) }, 'cannot check URLs');
  };
  const urlOrder = async (order: UrlOrder, signal: AbortSignal): Promise<void> => {
    const statuses = (await statusesOf(order, deps, signal).catch(note)) ?? [];
    await callWithin(deps.clock, RPC_TIMEOUT_MS, signal, (call) =>
      createClient(SwarmProxy, channel).reportUrls({ orderId: order.id, statuses }, call),
    ).catch(note);
  };
  return { abilities: ['checksUrls'], takes: { urlOrder } };
}

async function statusesOf({ targets }: UrlOrder, { worker, clock }: UrlOrderDeps, signal: AbortSignal) {
  const proxy = runningProxy(worker);
  if (proxy === undefined) return [];
  const lines = await within(clock, ANSWER_TIMEOUT_MS + RPC_TIMEOUT_MS, signal, (inner) =>
    askProxy(proxy, statusCommand(checkPath(targets)), inner),
  );
  const statuses = new Map(lines.map((line) => cutAt(line, ' ')));
  return targets.map((_target, at) => Number(statuses.get(`${at}`)) || 0);
}
