import { nsFromDuration } from '../../../api/index.js';

export { ago, until } from '../../../client/text/age.js';

type Duration = Parameters<typeof nsFromDuration>[0];

/** Converts billionths of a CPU core to cores. */
export function humanCpus(nanoCpus: bigint): string {
  return String(Number(nanoCpus) / 1e9);
}

/** Formats a duration as Go does: `1m30s`, `500ms`, `2160h0m0s`. */
export function humanDuration(duration: Duration | undefined): string {
  if (duration === undefined) return '';
  const ns = nsFromDuration(duration);
  if (ns < 0n) return `-${positive(-ns)}`;
  return positive(ns);
}

function positive(ns: bigint): string {
  if (ns === 0n) return '0s';
  if (ns < 1_000n) return `${ns}ns`;
  if (ns < 1_000_000n) return `${Number(ns) / 1e3}µs`;
  if (ns < 1_000_000_000n) return `${Number(ns) / 1e6}ms`;
  const minutes = ns / 60_000_000_000n;
  const seconds = `${Number(ns % 60_000_000_000n) / 1e9}s`;
  if (minutes === 0n) return seconds;
  if (minutes < 60n) return `${minutes}m${seconds}`;
  return `${minutes / 60n}h${minutes % 60n}m${seconds}`;
}
