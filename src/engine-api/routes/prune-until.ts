import { readDurationMs } from '../../base/index.js';
import { ApiError } from '../http/index.js';

/**
 * The `until` filter of a prune, in milliseconds since the epoch. It may be Unix seconds, a date, or a duration before
 * now.
 * @returns undefined if there is none.
 */
export function pruneUntilMs(values: readonly string[], nowMs: number): number | undefined {
  const [text] = values;
  if (text === undefined) return undefined;
  if (values.length > 1) throw new ApiError('invalid-parameter', 'more than one until filter specified');
  if (/^\d{1,12}(\.\d{1,9})?$/.test(text)) return Number(text) * 1_000;
  // Stock engines know no days, and take no blanks.
  const agoMs = /[d ]/.test(text) ? undefined : readDurationMs(text);
  if (agoMs !== undefined) return nowMs - agoMs;
  const date = Date.parse(text);
  if (Number.isNaN(date)) {
    throw new ApiError('invalid-parameter', `failed to parse value as time or duration: ${JSON.stringify(text)}`);
  }
  return date;
}
