import type { Controller, ControllerLogMessage, LogObserver } from '../../../agent/exec/index.js';
import { create, LogSubscriptionOptionsSchema, msFromTimestamp, timestampFromMs } from '../../../api/index.js';
import { Code, isSwarmError } from '../../../base/index.js';
import { afterCursorTest, afterStepTest, endOf, OVERLAP_MS, type Cursor, type StepBack } from '../model/cursor.js';
import { tailOption } from '../model/search.js';

/**
 * The cursor is first looked for among this many last lines. That is fast, whereas for `since` the engine reads its
 * whole log.
 */
const RECENT_LINES = 200;

const ROTATED = "the container's log was rotated or emptied before the node had read it";

interface ReadOptions {
  readonly follow?: boolean;
  readonly sinceMs?: number;
  /** The number of last lines; 0 for all. */
  readonly tail?: number;
  readonly observer?: LogObserver;
}

export type ContainerLines = AsyncIterable<ControllerLogMessage> | readonly ControllerLogMessage[];

/** The lines in a container's own log. There are none if its executor keeps no logs. */
export function containerLines(controller: Controller, options: ReadOptions, signal: AbortSignal): ContainerLines {
  const { follow = false, sinceMs = 0, observer } = options;
  const since = sinceMs > 0 ? timestampFromMs(Math.floor(sinceMs)) : undefined;
  const tail = options.tail ? tailOption(BigInt(options.tail)) : 0n;
  return controller.logs?.(create(LogSubscriptionOptionsSchema, { follow, since, tail }), signal, observer) ?? [];
}

/** Whether the error says that the container's log driver keeps nothing to read, as `none` does. */
export function keepsNoLog(error: unknown): boolean {
  return isSwarmError(error, Code.UNIMPLEMENTED);
}

/** The container's lines after the cursor. Reports a gap if its log no longer reaches back to the cursor. */
export async function* linesAfter(
  controller: Controller,
  { cursor, follow, observer }: { cursor: Cursor; follow: boolean; observer: LogObserver },
  signal: AbortSignal,
): AsyncGenerator<ControllerLogMessage, void, undefined> {
  const cursorMs = endOf(cursor);
  const sinceMs = cursorMs - OVERLAP_MS;
  const isNew = afterCursorTest(cursor);
  const { stepBack } = cursor;
  if (stepBack !== undefined && (await hasStepBack(controller, stepBack, signal))) {
    for await (const line of linesAfterStep(controller, stepBack, { follow, observer }, signal)) {
      if (isNew(line.stream, msFromTimestamp(line.timestamp))) yield line;
    }
    return;
  }
  // The last lines are enough only if the cursor's own line is among them. Older timestamps among them would not prove
  // that, because the clock may have been set back since.
  const recent = { tail: RECENT_LINES };
  const isCursorRecent = await someLine(containerLines(controller, recent, signal), (_, atMs) => atMs === cursorMs);
  const attempts: readonly ReadOptions[] = isCursorRecent ? [recent, { sinceMs }] : [{ sinceMs }];
  for (const attempt of attempts) {
    let isFirstLine = true;
    let hasReachedCursor = false;
    for await (const line of containerLines(controller, { ...attempt, follow, observer }, signal)) {
      const atMs = msFromTimestamp(line.timestamp);
      const isTailTooShort = isFirstLine && attempt.tail !== undefined && atMs >= sinceMs;
      if (isTailTooShort) break;
      isFirstLine = false;
      const hasSkippedCursor = !hasReachedCursor && atMs > cursorMs;
      if (hasSkippedCursor) await observer.addGap({ fromMs: cursorMs, toMs: atMs, reason: ROTATED });
      hasReachedCursor ||= atMs >= cursorMs;
      if (isNew(line.stream, atMs)) yield line;
    }
    if (!isFirstLine) return;
  }
}

/** Whether the log still has the place at which the clock was set back. */
function hasStepBack(controller: Controller, stepBack: StepBack, signal: AbortSignal): Promise<boolean> {
  const lines = containerLines(controller, { sinceMs: stepBack.toMs - OVERLAP_MS }, signal);
  return someLine(lines, afterStepTest(stepBack));
}

/**
 * The lines after the place at which the clock was set back. Earlier lines are left out, because their higher
 * timestamps would make them look new.
 */
async function* linesAfterStep(
  controller: Controller,
  stepBack: StepBack,
  options: ReadOptions,
  signal: AbortSignal,
): AsyncGenerator<ControllerLogMessage, void, undefined> {
  const isAfterStep = afterStepTest(stepBack);
  for await (const line of containerLines(controller, { ...options, sinceMs: stepBack.toMs - OVERLAP_MS }, signal)) {
    const atMs = msFromTimestamp(line.timestamp);
    // The engine may just have rotated the step out of its log. A line that is newer than all lines before the step
    // must come after it, and so counts too.
    if (isAfterStep(line.stream, atMs) || atMs > stepBack.peakMs) yield line;
  }
}

async function someLine(lines: ContainerLines, test: (stream: number, atMs: number) => boolean): Promise<boolean> {
  for await (const { stream, timestamp } of lines) {
    if (test(stream, msFromTimestamp(timestamp))) return true;
  }
  return false;
}
