import { isObject, refusal } from '../../base/index.js';
import { ApiVersion } from '../../engine-api/index.js';
import { textOf, type ApiRange } from '../model/index.js';

/** Smaller clock differences, in milliseconds, may come from the latency of the calls. */
const SKEW_MS_MIN = 2_000;

/** Version prefix of classic Swarm managers. */
const MANAGER_VERSION = /^swarm\//;

/** The oldest API version with all that the manager reads, and the first Docker release that has it. */
const OLDEST = { api: '1.24', release: '1.12' };

/** Assumed for an engine that has not reported its API versions. */
export const API_RANGE_DEFAULT: ApiRange = { newest: OLDEST.api, oldest: OLDEST.api, isExperimental: false };

/** What an engine reports about itself. */
export interface Specs {
  readonly id: string;
  readonly name: string;
  readonly version: string;
  readonly apiRange: ApiRange;
  readonly cpus: number;
  readonly memoryBytes: number;
  readonly labels: ReadonlyMap<string, string>;
  /** Time on the engine's clock in nanoseconds since the Unix epoch; undefined if it reports none. */
  readonly timeNanos: bigint | undefined;
  /** Oddities that do not keep the engine from being used. */
  readonly warnings: readonly string[];
}

/**
 * Parses the responses to `GET /info` and `GET /version`.
 * @throws SwarmError if this is not an engine that can be managed.
 */
export function readSpecs(addr: string, info: unknown, version: unknown): Specs {
  const { ID, Name, NCPU, MemTotal, SystemTime } = isObject(info) ? info : {};
  const told = isObject(version) ? textOf(version['Version']) : '';
  const isEngine =
    typeof ID === 'string' && ID !== '' && isCount(NCPU) && isCount(MemTotal) && !MANAGER_VERSION.test(told);
  if (!isEngine) {
    throw refusal(`cannot get resources for this engine, make sure ${addr} is a Docker Engine, not a Swarm manager`);
  }
  const api = isObject(version) ? textOf(version['ApiVersion']) : '';
  if (api !== '' && ApiVersion.parse(api).lessThan(OLDEST.api)) {
    throw refusal(
      `engine ${addr} is running an unsupported version of Docker Engine (${told}). Please upgrade to at least ${OLDEST.release}`,
    );
  }
  const id = `${ID}|${addr}`;
  const who = `Engine (ID: ${id}, Addr: ${addr})`;
  const fields = info as Readonly<Record<string, unknown>>;
  const { labels, warnings } = readLabels(who, fields);
  return {
    id,
    name: textOf(Name),
    version: told,
    apiRange: readApiRange(version),
    cpus: NCPU,
    memoryBytes: MemTotal,
    timeNanos: nanosOf(textOf(SystemTime)),
    labels,
    warnings: [...warnings, ...networkWarnings(who, fields)],
  };
}

function readApiRange(version: unknown): ApiRange {
  if (!isObject(version)) return API_RANGE_DEFAULT;
  return {
    newest: textOf(version['ApiVersion']) || API_RANGE_DEFAULT.newest,
    // Engines before API 1.25 do not report it.
    oldest: textOf(version['MinAPIVersion']) || API_RANGE_DEFAULT.oldest,
    isExperimental: version['Experimental'] === true,
  };
}

/** Built-in labels take precedence over the engine's own. */
function readLabels(who: string, info: Readonly<Record<string, unknown>>): Pick<Specs, 'labels' | 'warnings'> {
  const builtIn = {
    storagedriver: info['Driver'],
    kernelversion: info['KernelVersion'],
    operatingsystem: info['OperatingSystem'],
    ostype: info['OSType'],
  };
  const labels = new Map<string, string>();
  for (const [key, value] of Object.entries(builtIn)) if (textOf(value) !== '') labels.set(key, textOf(value));
  const warnings: string[] = [];
  for (const label of Array.isArray(info['Labels']) ? info['Labels'].map(String) : []) {
    const at = label.indexOf('=');
    if (at < 0) {
      throw refusal(`${who} contains an invalid label (${label}) not formatted as "key=value".`);
    }
    const key = label.slice(0, at);
    const value = label.slice(at + 1);
    // Constraints on `node` match the engine's name.
    if (key === 'node')
      warnings.push(`${who} has a label (${label}) that cannot be used: \`node\` stands for its name`);
    else if (labels.has(key))
      warnings.push(`${who} has a label (${label}) whose key is taken: ${labels.get(key)} counts`);
    else labels.set(key, value);
  }
  return { labels, warnings };
}

/** Without an address to advertise, engines share overlay networks, but send nothing to each other. */
function networkWarnings(who: string, info: Readonly<Record<string, unknown>>): readonly string[] {
  if (textOf(info['ClusterStore']) === '' || textOf(info['ClusterAdvertise']) !== '') return [];
  return [`${who} has --cluster-store but no --cluster-advertise: its overlay networks do not reach other engines`];
}

/** How far the manager's clock is ahead of an engine's; returns `knownMs` while that is still about right. */
export function skewOf(nowMs: number, engineNanos: bigint | undefined, knownMs: number): number {
  const skewMs = engineNanos === undefined ? 0 : nowMs - Number(engineNanos / 1_000_000n);
  return Math.abs(skewMs - knownMs) < SKEW_MS_MIN ? knownMs : Math.round(skewMs);
}

/** Nanoseconds since the Unix epoch of a time such as `2020-01-01T00:00:00.123456789Z`. */
function nanosOf(time: string): bigint | undefined {
  const seconds = Date.parse(time.replace(/\.\d+/, '')) / 1000;
  if (Number.isNaN(seconds)) return undefined;
  const fraction = /\.(\d+)/.exec(time)?.[1] ?? '';
  return BigInt(seconds) * 1_000_000_000n + BigInt(fraction.slice(0, 9).padEnd(9, '0'));
}

function isCount(value: unknown): value is number {
  return typeof value === 'number' && value > 0;
}
