import type { LogSearch } from '../../../api/index.js';
import { invalid } from '../../../base/index.js';
import type { LineFilter } from './block.js';

/** The maximum length of the text to search for, which is sent to every node. */
const TEXT_LENGTH_MAX = 1_000;

/** The user's `--since`, `--until` and `--grep`. */
export type Criteria = Pick<LogSearch, 'sinceMs' | 'untilMs' | 'text'>;

/** Turns the criteria into a filter, in which an absent time is no limit. */
export function filterOf({ sinceMs = 0, untilMs = Infinity, text }: Criteria): LineFilter {
  return { sinceMs, untilMs, text };
}

/** Whether the user has given any of the criteria. */
export function isNarrowed({ sinceMs, untilMs, text }: Criteria): boolean {
  return sinceMs !== undefined || untilMs !== undefined || text !== '';
}

/**
 * Whether the criteria select an unbroken end of the log, as they do without `--until` and `--grep`. The engine can
 * then apply a tail itself, without reading the whole log.
 */
export function matchesEnd({ untilMs, text }: Criteria): boolean {
  return untilMs === undefined && text === '';
}

/**
 * The value of `tail` in SwarmKit's log options that asks for the last n lines. It is -(n + 1), as 0 means all lines.
 */
export function tailOption(lines: bigint): bigint {
  return -(lines + 1n);
}

/** Throws InvalidArgument if the times or the text of a search are invalid. */
export function checkSearch(criteria: Criteria): void {
  const { sinceMs, untilMs, text } = filterOf(criteria);
  if (!Number.isFinite(sinceMs) || !(sinceMs <= untilMs)) throw invalid('since must be an earlier time than until');
  if (text.length > TEXT_LENGTH_MAX || text.includes('\n'))
    throw invalid(`the text to search for must be one line of at most ${TEXT_LENGTH_MAX} characters`);
}
