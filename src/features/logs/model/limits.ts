import { withLabels, wrongLabel, type ClusterSpec } from '../../../api/index.js';
import { DAY_MS, readDurationMs } from '../../../base/index.js';
import { KEEP_LOGS_LABEL, KEEP_LOGS_SIZE_LABEL } from './labels.js';
import { DEFAULT_LIMITS, type Limits } from './log-store.js';

const KEEP_MS_MIN = 60_000;

/** The advice after a wrong value of `--keep-logs`. */
export const KEEP_LOGS_ALLOWED = 'write a duration of at least 1m, such as 12h or 14d';

/** The smallest allowed limit for the size of a node's stored logs. */
export const LOG_BYTES_MIN = 2 ** 20;

/** Parses the maximum age of stored lines into milliseconds. Undefined if the value is not allowed. */
export function parseKeepLogs(value = ''): number | undefined {
  const ms = readDurationMs(value) ?? 0;
  return ms >= KEEP_MS_MIN && ms <= Number.MAX_SAFE_INTEGER ? ms : undefined;
}

function parseBytes(value = ''): number | undefined {
  return /^\d{1,19}$/.test(value) && Number(value) >= LOG_BYTES_MIN ? Number(value) : undefined;
}

/** The cluster's limits, with the default for one that is missing or invalid. */
export function logLimits(spec: ClusterSpec | undefined): Limits {
  const labels = spec?.annotations?.labels;
  return {
    keepMs: parseKeepLogs(labels?.[KEEP_LOGS_LABEL]) ?? DEFAULT_LIMITS.keepMs,
    bytesMax: parseBytes(labels?.[KEEP_LOGS_SIZE_LABEL]) ?? DEFAULT_LIMITS.bytesMax,
  };
}

/** The maximum age as the user has written it, such as `14d`. */
export function keepLogsText(spec: ClusterSpec | undefined): string {
  const text = spec?.annotations?.labels[KEEP_LOGS_LABEL] ?? '';
  return parseKeepLogs(text) === undefined ? `${DEFAULT_LIMITS.keepMs / DAY_MS}d` : text;
}

/**
 * Validates the labels with the log limits in an update of the cluster, and keeps the old ones if the update leaves
 * them out. Docker's clients replace all labels of the cluster, and would otherwise remove the limits unknowingly.
 */
export function withLogLimits(spec: ClusterSpec, old: ClusterSpec | undefined): ClusterSpec {
  const rules = [
    [KEEP_LOGS_LABEL, parseKeepLogs, KEEP_LOGS_ALLOWED],
    [KEEP_LOGS_SIZE_LABEL, parseBytes, `write a number of bytes, at least ${LOG_BYTES_MIN}`],
  ] as const;
  let result = spec;
  for (const [label, parse, allowed] of rules) {
    const given = spec.annotations?.labels[label];
    const stored = old?.annotations?.labels[label];
    if (given === stored) continue;
    if (given !== undefined && parse(given) === undefined) throw wrongLabel(label, given, allowed, '');
    result = withLabels(result, { [label]: given ?? stored });
  }
  return result;
}
