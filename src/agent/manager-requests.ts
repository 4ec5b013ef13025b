import { AgentRequests } from '../api/index.js';
import {
  aborted,
  Code,
  contained,
  isSwarmError,
  runTogether,
  untilAborted,
  supervised,
  type FeatureName,
  type Supervisor,
} from '../base/index.js';
import { createClient, type RpcChannel } from '../rpc/index.js';
import type { RequestTaker, Take } from './request-taker.js';

type Takers = readonly (readonly [FeatureName, RequestTaker])[];

/**
 * Does what the leader asks for beyond SwarmKit's protocol. Runs until the signal aborts or the stream of requests
 * ends. Managers that have no such requests, such as stock ones, are left alone.
 */
export async function answerRequests(
  channel: RpcChannel,
  takers: Takers,
  signal: AbortSignal,
  supervisor?: Supervisor,
): Promise<void> {
  try {
    await runTogether(signal, [
      ...takers.map(([feature, taker]) =>
        supervised(supervisor, feature, (inner) => taker.run?.(channel, inner) ?? aborted(inner), isSwarmError),
      ),
      (inner) => listen(channel, takers, inner, supervisor),
    ]);
  } catch (error) {
    if (!isSwarmError(error, Code.UNIMPLEMENTED)) throw error;
    await aborted(signal);
  }
}

async function listen(
  channel: RpcChannel,
  takers: Takers,
  signal: AbortSignal,
  supervisor?: Supervisor,
): Promise<void> {
  const running = new Set<Promise<void>>();
  try {
    const able = Object.fromEntries(takers.flatMap(([, { abilities }]) => abilities.map((name) => [name, true])));
    const requests = createClient(AgentRequests, channel).listen(able, { signal });
    for await (const { request } of untilAborted(requests, signal)) {
      if (request.case === undefined) continue;
      const [feature, taker] = takers.find(([, { takes }]) => takes[request.case]) ?? [];
      if (feature === undefined) continue;
      const take = taker?.takes[request.case] as Take<unknown>;
      const tracked: Promise<void> = (async () => take(request.value, signal))()
        .catch((error: unknown) => {
          if (supervisor === undefined) throw error;
          if (!signal.aborted) supervisor.report(feature, error);
        })
        .finally(() => running.delete(tracked));
      running.add(tracked);
    }
  } finally {
    for (const [feature, taker] of takers) contained(supervisor, feature, () => taker.endSession?.());
    await Promise.all(running);
  }
}
