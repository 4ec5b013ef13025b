import { AgentRequests } from '../api/index.js';
import {
  aborted,
  Code,
  contained,
  isSwarmError,
  runTogether,
  untilAborted,
  supervised,
  type Supervisor,
} from '../base/index.js';
import { createClient, type RpcChannel } from '../rpc/index.js';
import type { RequestTaker, Take } from './request-taker.js';

const FEATURE = 'node-requests';

/**
 * Does what the leader asks for beyond SwarmKit's protocol. Runs until the signal aborts or the stream of requests
 * ends. Managers that have no such requests, such as stock ones, are left alone.
 */
export async function answerRequests(
  channel: RpcChannel,
  takers: readonly RequestTaker[],
  signal: AbortSignal,
  supervisor?: Supervisor,
): Promise<void> {
  try {
    await runTogether(signal, [
      ...takers.map((taker) =>
        supervised(supervisor, FEATURE, (inner) => taker.run?.(channel, inner) ?? aborted(inner), isSwarmError),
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
  takers: readonly RequestTaker[],
  signal: AbortSignal,
  supervisor?: Supervisor,
): Promise<void> {
  const running = new Set<Promise<void>>();
  try {
    const able = Object.fromEntries(takers.flatMap(({ abilities }) => abilities.map((name) => [name, true])));
    const requests = createClient(AgentRequests, channel).listen(able, { signal });
    for await (const { request } of untilAborted(requests, signal)) {
      if (request.case === undefined) continue;
      const take = takers.map(({ takes }) => takes[request.case]).find(Boolean) as Take<unknown> | undefined;
      const tracked: Promise<void> = (async () => take?.(request.value, signal))()
        .catch((error: unknown) => {
          if (supervisor === undefined) throw error;
          if (!signal.aborted) supervisor.report(FEATURE, error);
        })
        .finally(() => running.delete(tracked));
      running.add(tracked);
    }
  } finally {
    for (const taker of takers) contained(supervisor, FEATURE, () => taker.endSession?.());
    await Promise.all(running);
  }
}
