import type { MessageInitShape } from '@bufbuild/protobuf';

import {
  create,
  msFromTimestamp,
  SubscribeLogsRequestSchema,
  timestampFromMs,
  type SubscribeLogsMessage,
  type SubscribeLogsRequest,
} from '../../../api/index.js';
import { backOffMs, Code, isSwarmError, sleep, type Clock } from '../../../base/index.js';
import { DeliveredLines } from '../../../manager/log-broker/delivered-lines.js';
import { isErrorOfKind } from '../../../rpc/index.js';
import type { Lines } from '../model/time-order.js';

/** Failed subscriptions in a row until a follower gives up. They take about a minute, which is several elections. */
const ATTEMPTS_MAX = 15;
const BACK_OFF = { factorMs: 250, maxMs: 5_000 };

/** A subscription that lasts this long has worked, even if the tasks were silent. */
const LASTING_MS = 60_000;

/** How far a new subscription reaches back before the newest line, because nodes lag and their clocks differ. */
const OVERLAP_MS = 600_000;

/** SwarmKit's values of `tail`. */
const ALL_LINES = 0n;
const NO_LINES = -1n;

const INTERRUPTIONS = [Code.UNAVAILABLE, Code.ABORTED, Code.CANCELED];

/** The lines of a subscription. One that follows is renewed when the leader is lost, and repeats no line. */
export async function* subscribedLines(
  subscribe: (request: SubscribeLogsRequest) => AsyncIterable<Pick<SubscribeLogsMessage, 'messages'>>,
  init: MessageInitShape<typeof SubscribeLogsRequestSchema>,
  clock: Clock,
  signal: AbortSignal,
): AsyncGenerator<Lines, void, undefined> {
  const first = create(SubscribeLogsRequestSchema, init);
  if (first.options?.follow !== true) {
    for await (const { messages } of subscribe(first)) yield messages;
    return;
  }
  const startMs = clock.nowMs();
  const delivered = new DeliveredLines();
  let newestMs: number | undefined;
  let failures = 0;
  for (let request = first; ; request = renewed(first, startMs, newestMs)) {
    const openedMs = clock.monotonicMs();
    const withoutRepeats = delivered.newLines();
    try {
      for await (const { messages } of subscribe(request)) {
        const lines = withoutRepeats(messages);
        delivered.add(lines);
        for (const { timestamp } of lines) newestMs = Math.max(newestMs ?? 0, msFromTimestamp(timestamp));
        if (lines.length > 0) failures = 0;
        yield lines;
      }
      return;
    } catch (error) {
      if (clock.monotonicMs() - openedMs > LASTING_MS) failures = 0;
      if (signal.aborted || !isInterruption(error) || ++failures >= ATTEMPTS_MAX) throw error;
    }
    await sleep(clock, backOffMs(failures, BACK_OFF), signal);
  }
}

function isInterruption(error: unknown): boolean {
  return INTERRUPTIONS.some((code) => isSwarmError(error, code)) || isErrorOfKind(error, 'no-leader');
}

/** A request that includes all lines which the first one has not delivered, and none that its tail has left out. */
function renewed(first: SubscribeLogsRequest, startMs: number, newestMs: number | undefined): SubscribeLogsRequest {
  const { options } = first;
  if (options === undefined || (newestMs === undefined && options.tail !== NO_LINES)) return first;
  const lastMs = newestMs ?? startMs;
  const afterTailMs = options.tail === ALL_LINES ? 0 : Math.min(startMs, lastMs);
  // A young subscription may have broken off while some tasks were still sending their old lines.
  const hasRunLong = lastMs - OVERLAP_MS > startMs;
  const sinceMs = Math.max(msFromTimestamp(options.since), hasRunLong ? lastMs - OVERLAP_MS : afterTailMs);
  const since = sinceMs > 0 ? timestampFromMs(Math.floor(sinceMs)) : undefined;
  return { ...first, options: { ...options, tail: ALL_LINES, since } };
}
