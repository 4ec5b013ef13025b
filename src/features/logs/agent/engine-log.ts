import type { Controller, ControllerLogMessage, LogObserver } from '../../../agent/exec/index.js';
import { create, LogSubscriptionOptionsSchema, msFromTimestamp, timestampFromMs } from '../../../api/index.js';
import { endOf, isPast, newAfter, OVERLAP_MS, type Cursor, type StepBack } from '../model/cursor.js';

/** To find a time, an engine reads its whole log. So the cursor is first looked for among so many last lines. */
const RECENT_LINES = 200;

const ROTATED = "the container's log was rotated or emptied before the node had read it";

/** An engine stores this much with each line. */
export const LINE_OVERHEAD_BYTES = 70;

/** Less than a log file of a usual size. */
const WINDOW_BYTES = 2 ** 20;

/** A follower is behind if a line takes this long, or is older than the arrival of the one before it. */
const LATE_MS = 200;

interface Reading {
  readonly follow?: boolean;
  readonly sinceMs?: number;
  /** 0 for all lines. */
  readonly tail?: number;
  readonly observer?: LogObserver;
}

export type EngineLines = AsyncIterable<ControllerLogMessage> | readonly ControllerLogMessage[];

export function engineLines(controller: Controller, reading: Reading, signal: AbortSignal): EngineLines {
  const { follow = false, sinceMs = 0, tail = 0 } = reading;
  const since = sinceMs > 0 ? timestampFromMs(Math.floor(sinceMs)) : undefined;
  const options = create(LogSubscriptionOptionsSchema, { follow, since, tail: tail === 0 ? 0n : BigInt(-tail - 1) });
  return controller.logs?.(options, signal, reading.observer) ?? [];
}

/** The lines after the cursor. Reports a gap if the log no longer reaches back to it. */
export async function* linesAfter(
  controller: Controller,
  { cursor, follow, observer }: { cursor: Cursor; follow: boolean; observer: LogObserver },
  signal: AbortSignal,
): AsyncGenerator<ControllerLogMessage, void, undefined> {
  const fromMs = endOf(cursor);
  const sinceMs = fromMs - OVERLAP_MS;
  const isNew = newAfter(cursor);
  const { stepBack } = cursor;
  if (stepBack !== undefined && (await hasStepBack(controller, stepBack, signal))) {
    for await (const line of linesFrom(controller, { stepBack, follow, observer }, signal))
      if (isNew(line.stream, msFromTimestamp(line.timestamp))) yield line;
    return;
  }
  // Older times among the last lines do not show that the cursor is there too: the clock may have been set back since.
  const recent = { tail: RECENT_LINES };
  const isRecent = await someLine(engineLines(controller, recent, signal), (_, atMs) => atMs === fromMs);
  const readings: readonly Reading[] = isRecent ? [recent, { sinceMs }] : [{ sinceMs }];
  for (const reading of readings) {
    let isJoined = false;
    let hasReachedCursor = false;
    for await (const line of engineLines(controller, { ...reading, follow, observer }, signal)) {
      const atMs = msFromTimestamp(line.timestamp);
      if (!isJoined && reading.tail !== undefined && atMs >= sinceMs) break;
      if (!hasReachedCursor && atMs > fromMs) await observer.addGap({ fromMs, toMs: atMs, reason: ROTATED });
      hasReachedCursor ||= atMs >= fromMs;
      isJoined = true;
      if (isNew(line.stream, atMs)) yield line;
    }
    if (isJoined) return;
  }
}

/** Whether the log still has the place at which the clock was set back. */
function hasStepBack(controller: Controller, stepBack: StepBack, signal: AbortSignal): Promise<boolean> {
  return someLine(engineLines(controller, { sinceMs: stepBack.toMs - OVERLAP_MS }, signal), isPast(stepBack));
}

/** The lines from that place on. Those before it have times that say nothing about their order. */
async function* linesFrom(
  controller: Controller,
  { stepBack, follow, observer }: { stepBack: StepBack; follow: boolean; observer: LogObserver },
  signal: AbortSignal,
): AsyncGenerator<ControllerLogMessage, void, undefined> {
  const isAfterStep = isPast(stepBack);
  for await (const line of engineLines(controller, { sinceMs: stepBack.toMs - OVERLAP_MS, follow, observer }, signal)) {
    const atMs = msFromTimestamp(line.timestamp);
    // The second condition ends the wait for a place that was rotated away just now.
    if (isAfterStep(line.stream, atMs) || atMs > stepBack.peakMs) yield line;
  }
}

async function someLine(lines: EngineLines, test: (stream: number, atMs: number) => boolean): Promise<boolean> {
  for await (const { stream, timestamp } of lines) if (test(stream, msFromTimestamp(timestamp))) return true;
  return false;
}

/**
 * An engine silently skips whole files for a follower that is behind. That looks like a pause in which the task could
 * have filled a file. Only a new reading tells whether it was one.
 */
export class SkipDetector {
  #lastMs = 0;
  #receivedMs = 0;
  #windowStartMs = 0;
  #windowBytes = 0;
  /** How long the task has taken to print the last window. */
  #windowMs = Infinity;

  /** The engine skips none of the files that it had at the start of the reading. */
  constructor(private readonly openedMs: number) {}

  mayFollowSkip(atMs: number, bytes: number, nowMs: number): boolean {
    const isBehind = atMs > this.openedMs && atMs <= Math.max(this.#receivedMs, nowMs - LATE_MS);
    if (isBehind && atMs - this.#lastMs > this.#windowMs) return true;
    [this.#lastMs, this.#receivedMs] = [atMs, nowMs];
    if (this.#windowBytes === 0) this.#windowStartMs = atMs;
    this.#windowBytes += bytes;
    if (this.#windowBytes >= WINDOW_BYTES) [this.#windowMs, this.#windowBytes] = [atMs - this.#windowStartMs, 0];
    return false;
  }
}
