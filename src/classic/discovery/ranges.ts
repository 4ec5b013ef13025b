import { invalid } from '../../base/index.js';

/** Maximum number of addresses from one pattern: every port of a machine. */
const ADDRESSES_MAX = 65_536;

const RANGE = /\[(\d+):(\d+)\]/;

/**
 * Expands a pattern: `10.0.0.[1:3]:2375` yields three addresses, and `[a:b]` in any place yields the numbers from a to
 * b. An IPv6 address in brackets is not a range.
 * @throws SwarmError InvalidArgument for a range that runs backwards or is too long.
 */
export function expandRanges(pattern: string): readonly string[] {
  const match = RANGE.exec(pattern);
  if (match === null) return [pattern];
  const range = match[0];
  const from = Number(match[1]);
  const to = Number(match[2]);
  if (from > to) throw invalid(`range ${range} in ${pattern} runs backwards: write [${to}:${from}]`);
  const count = to - from + 1;
  const rest = count > ADDRESSES_MAX ? [] : expandRanges(pattern.slice(match.index + range.length));
  if (count > ADDRESSES_MAX || count * rest.length > ADDRESSES_MAX)
    throw invalid(`${pattern} stands for more than ${ADDRESSES_MAX} addresses: write smaller ranges`);
  const before = pattern.slice(0, match.index);
  return Array.from({ length: count }, (_, at) => rest.map((after) => `${before}${from + at}${after}`)).flat();
}
