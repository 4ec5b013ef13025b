import { withLabels, wrongLabel, type ClusterSpec } from '../../../api/index.js';
import { readDurationMs } from '../../../base/index.js';
import { KEEP_LOGS_LABEL, KEEP_LOGS_SIZE_LABEL } from './labels.js';
import { DEFAULT_LIMITS, type Limits } from './log-store.js';

export const KEEP_LOGS_ALLOWED = 'write a duration of at least 1m, such as 12h or 14d';
export const LOG_BYTES_MIN = 2 ** 20;

export function parseKeepLogs(value = ''): number | undefined {
  const ms = readDurationMs(value) ?? 0;
  return ms >= 60_000 && ms <= Number.MAX_SAFE_INTEGER ? ms : undefined;
}

function parseBytes(value = ''): number | undefined {
  return /^\d{1,19}$/.test(value) && Number(value) >= LOG_BYTES_MIN ? Number(value) : undefined;
}

export function logLimits(spec: ClusterSpec | undefined): Limits {
  const labels = spec?.annotations?.labels;
  return {
    keepMs: parseKeepLogs(labels?.[KEEP_LOGS_LABEL]) ?? DEFAULT_LIMITS.keepMs,
    bytesMax: parseBytes(labels?.[KEEP_LOGS_SIZE_LABEL]) ?? DEFAULT_LIMITS.bytesMax,
  };
}

/** Such as `14d`. */
export function keepLogsText(spec: ClusterSpec | undefined): string {
  const text = spec?.annotations?.labels[KEEP_LOGS_LABEL] ?? '';
  return parseKeepLogs(text) === undefined ? `${DEFAULT_LIMITS.keepMs / 86_400_000}d` : text;
}

/** Clients that write all labels know nothing of these, so leaving one out keeps it. */
export function withLogLimits(spec: ClusterSpec, old: ClusterSpec | undefined): ClusterSpec {
  const rules = [
    [KEEP_LOGS_LABEL, parseKeepLogs, KEEP_LOGS_ALLOWED],
    [KEEP_LOGS_SIZE_LABEL, parseBytes, `write a number of bytes, at least ${LOG_BYTES_MIN}`],
  ] as const;
  return rules.reduce((result, [label, parse, allowed]) => {
    const [given, stored] = [spec, old].map((each) => each?.annotations?.labels[label]);
    if (given === stored) return result;
    if (given !== undefined && parse(given) === undefined) throw wrongLabel(label, given, allowed, '');
    return withLabels(result, { [label]: given ?? stored });
  }, spec);
}
