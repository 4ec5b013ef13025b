import type { LogSearch } from '../../../api/index.js';
import { invalid } from '../../../base/index.js';
import type { LineFilter } from './block.js';

/** The limit of a search's text, which is sent to every node. */
const TEXT_LENGTH_MAX = 1_000;

/** The user's `--since`, `--until` and `--grep`. */
export type Criteria = Pick<LogSearch, 'sinceMs' | 'untilMs' | 'text'>;

export function filterOf({ sinceMs = 0, untilMs = Infinity, text }: Criteria): LineFilter {
  return { sinceMs, untilMs, text };
}

/** Whether the user has given any of the criteria. */
export function isNarrowed({ sinceMs, untilMs, text }: Criteria): boolean {
  return sinceMs !== undefined || untilMs !== undefined || text !== '';
}

/** Whether the last matches are the last lines, which an engine finds without reading the others. */
export function matchesEnd({ untilMs, text }: Criteria): boolean {
  return untilMs === undefined && text === '';
}

/** The `tail` of SwarmKit's log options for the last lines. It uses 0 for all lines, and -(n + 1) for the last n. */
export function tailOption(lines: bigint): bigint {
  return -(lines + 1n);
}

export function checkSearch(criteria: Criteria): void {
  const { sinceMs, untilMs, text } = filterOf(criteria);
  if (!Number.isFinite(sinceMs) || !(sinceMs <= untilMs)) throw invalid('since must be an earlier time than until');
  if (text.length > TEXT_LENGTH_MAX || text.includes('\n'))
    throw invalid(`the text to search for must be one line of at most ${TEXT_LENGTH_MAX} characters`);
}
