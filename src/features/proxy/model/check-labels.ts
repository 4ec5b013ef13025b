import { unlessWrong, wrongLabel, type ServiceSpec } from '../../../api/index.js';
import { readDurationMs } from '../../../base/index.js';
import { CHECK_LABEL, CHECK_TIMEOUT_LABEL } from './labels.js';

const PATH_LENGTH_MAX = 200;
const TIMEOUT_MS = { min: 5_000, max: 3_600_000 };

/** How long an application may take to start, unless the label says otherwise. */
export const START_TIMEOUT_MS = 180_000;

/** The path to request, or whether to request the route's own. */
export function parseCheck(value = ''): string | boolean {
  const text = value.trim();
  if (/^(|true|yes|on|1)$/i.test(text)) return true;
  if (/^(false|no|off|0|none)$/i.test(text)) return false;
  if (/^\/[\w./~-]*$/.test(text) && text.length <= PATH_LENGTH_MAX) return text;
  const problem = `must be false, or a path that begins with / and has up to ${PATH_LENGTH_MAX} letters, digits and / . _ ~ -`;
  throw wrongLabel(CHECK_LABEL, value, problem, '/health');
}

export function parseCheckTimeoutMs(value = ''): number | undefined {
  if (value.trim() === '') return undefined;
  const ms = readDurationMs(value.trim()) ?? 0;
  if (ms >= TIMEOUT_MS.min && ms <= TIMEOUT_MS.max) return ms;
  throw wrongLabel(CHECK_TIMEOUT_LABEL, value, 'must be a duration from 5s to 1h', '10m');
}

export function checkOf(spec: ServiceSpec | undefined): string | boolean {
  return unlessWrong(() => parseCheck(spec?.annotations?.labels[CHECK_LABEL])) ?? true;
}

export function checkTimeoutMsOf(spec: ServiceSpec | undefined): number | undefined {
  return unlessWrong(() => parseCheckTimeoutMs(spec?.annotations?.labels[CHECK_TIMEOUT_LABEL]));
}
