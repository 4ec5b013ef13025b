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

/**
 * How many subscriptions in a row may fail before `--follow` gives up. They take about a minute, which covers several
 * elections.
 */
const ATTEMPTS_MAX = 15;
const BACK_OFF = { factorMs: 250, maxMs: 5_000 };

/** A subscription that lasts this long resets the count of failures, even if the tasks have printed nothing. */
const LASTING_MS = 60_000;

/** How far before the newest received line a new subscription begins, because nodes lag and their clocks differ. */
const OVERLAP_MS = 600_000;

/** SwarmKit's values of `tail`. */
const ALL_LINES = 0n;
const NO_LINES = -1n;

const INTERRUPTIONS = [Code.UNAVAILABLE, Code.ABORTED, Code.CANCELED];

/**
 * Yields the lines of a subscription to the log broker. With `follow`, it subscribes again when the leader is lost, and
 * repeats no line.
 */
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

/**
 * The request for subscribing again. It covers all lines that may not have been delivered yet, but none of the old
 * lines that the first request's tail has left out.
 */
function renewed(first: SubscribeLogsRequest, startMs: number, newestMs: number | undefined): SubscribeLogsRequest {
  const { options } = first;
  if (options === undefined || (newestMs === undefined && options.tail !== NO_LINES)) return first;
  const lastMs = newestMs ?? startMs;
  const afterTailMs = options.tail === ALL_LINES ? 0 : Math.min(startMs, lastMs);
  // Soon after the start, some tasks may not have sent all their old lines yet. So only after `OVERLAP_MS` is it enough
  // to go back from the newest line.
  const hasRunLong = lastMs - OVERLAP_MS > startMs;
  const sinceMs = Math.max(msFromTimestamp(options.since), hasRunLong ? lastMs - OVERLAP_MS : afterTailMs);
  const since = sinceMs > 0 ? timestampFromMs(Math.floor(sinceMs)) : undefined;
  return { ...first, options: { ...options, tail: ALL_LINES, since } };
}
