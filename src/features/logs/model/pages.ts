import { create, LogPageSchema, type LoggedTask, type LogMessage, type LogPage } from '../../../api/index.js';
import { merged, type Lines } from './time-order.js';

/**
 * The size of a page, which is one message of a search's answer. It is small, because pages share a connection with the
 * node's heartbeats, and because the leader holds one page of each node in memory.
 */
const PAGE_BYTES = 128 * 1024;

/** The bytes that a line takes in a page besides its text. */
const BYTES_PER_LINE = 100;

/** A line with the description of its task. */
export interface TaskLine extends LogMessage {
  readonly task: LoggedTask;
}

/**
 * Merges the streams in order of time, and cuts the result into pages.
 * @param gaps a list to which the streams add messages about missing lines. Each page takes those that are in it.
 */
export async function* pagesOf(
  streams: readonly AsyncIterable<Lines<TaskLine>>[],
  gaps: string[],
): AsyncGenerator<LogPage, void, undefined> {
  const lines: TaskLine[] = [];
  let bytes = 0;
  const takePage = (): LogPage => {
    const tasks = [...new Map(lines.map(({ task }) => [task.id, task])).values()];
    bytes = 0;
    return { ...create(LogPageSchema), tasks, lines: lines.splice(0), gaps: gaps.splice(0) };
  };
  for await (const batch of merged(streams)) {
    for (const line of batch) {
      lines.push(line);
      bytes += line.data.length + BYTES_PER_LINE;
      if (bytes >= PAGE_BYTES) yield takePage();
    }
  }
  if (lines.length + gaps.length > 0) yield takePage();
}
