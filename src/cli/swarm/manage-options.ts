import { createSecureContext } from 'node:tls';

import { errorText, type Disk } from '../../base/index.js';
import { readCertificates, readKeyPair } from '../../ca/tls-files.js';
import { FILTERS, type CpuShares, type FilterName, type Strategy } from '../../classic/placement/types.js';
import type { HttpAddress } from '../../platform/index.js';
import { discoveryText } from './discovery.js';
import { durationMs, FatalError, keyValues } from './flags.js';
import { advertisedAddress, heartbeatOf } from './join.js';
import { listenAddress } from './listen-address.js';
import type { SwarmWorld } from './world.js';

/** TLS flags, which several commands share. */
export interface TlsFlags {
  readonly tls?: boolean;
  readonly tlsverify?: boolean;
  readonly tlscacert?: string;
  readonly tlscert?: string;
  readonly tlskey?: string;
}

/** Flags of `swarm manage`, as written; the help text of each explains it. */
export interface ManageFlags extends TlsFlags {
  readonly strategy: string;
  readonly filter?: readonly string[];
  readonly host?: readonly string[];
  readonly unauthenticated?: boolean;
  readonly replication?: boolean;
  readonly replicationTtl: string;
  readonly advertise?: string;
  readonly engineRefreshMinInterval: string;
  readonly engineRefreshMaxInterval: string;
  readonly engineFailureRetry: string;
  readonly engineRefreshRetry: string;
  readonly heartbeat: string;
  readonly apiEnableCors?: boolean;
  readonly clusterDriver: string;
  readonly clusterOpt?: readonly string[];
  readonly discoveryOpt?: readonly string[];
  readonly refreshOnNodeFilter?: boolean;
  readonly containerNameRefreshFilter?: string;
}

/** The manager's certificate for clients, engines and other managers, in PEM. */
export interface ManagerTls {
  readonly cert: string;
  readonly key: string;
  /** The authority that signs all other certificates; undefined if nobody is verified. */
  readonly ca: string | undefined;
}

/** The validated settings of a manager. */
export interface ManageOptions {
  /** Where the addresses of engines come from, as the user specified it. */
  readonly discovery: string;
  /** How often discovery is checked. At least one second. */
  readonly heartbeatMs: number;
  /** Values of `--discovery-opt`, each `key=value`. */
  readonly discoveryOpt: readonly string[];
  readonly strategy: Strategy;
  /** In the order in which they are applied. */
  readonly filters: readonly FilterName[];
  /** Addresses on which to serve the API; at least one. */
  readonly addresses: readonly HttpAddress[];
  readonly tls: ManagerTls | undefined;
  /** Time between two refreshes of an engine: random between these. */
  readonly refreshMinMs: number;
  readonly refreshMaxMs: number;
  /** Consecutive calls that must fail to reach an engine until it counts as unhealthy. At least one. */
  readonly failureRetries: number;
  /** Set if several managers elect a leader. */
  readonly replication: Replication | undefined;
  readonly isUnauthenticated: boolean;
  readonly isCorsEnabled: boolean;
  /** Fraction by which containers may request more than the engines have: 0.05 is 5 %. More than -1. */
  readonly overcommit: number;
  /** Number of retries after a failed creation. */
  readonly createRetries: number;
  /** How a container's `--cpu-shares` is interpreted. */
  readonly cpuShares: CpuShares;
  /** Refreshes an engine's containers before they are listed with a `node` filter. */
  readonly isRefreshedOnNodeFilter: boolean;
  /** Refreshes all containers before they are listed with exactly this `name` filter. */
  readonly refreshedNameFilter: string | undefined;
}

/** Settings for the election among several managers. */
export interface Replication {
  /** Address at which other managers reach this one. */
  readonly advertise: string;
  /** How long a leader remains the leader without renewing its lock. */
  readonly ttlMs: number;
}

const DEFAULT_HOST = 'tcp://127.0.0.1:2375';
const STRATEGIES: Readonly<Record<string, Strategy>> = {
  spread: 'spread',
  binpack: 'binpack',
  binpacking: 'binpack',
  random: 'random',
};

/** Validates all flags of a manager. @throws FatalError for the first invalid one. */
export async function readManageOptions(
  args: readonly string[],
  flags: ManageFlags,
  { environment, disk }: Pick<SwarmWorld, 'environment' | 'disk'>,
): Promise<ManageOptions> {
  const tls = await readTls(flags, disk);
  const refresh = readRefresh(flags);
  const discovery = discoveryText(args, environment, 'manage');
  const heartbeatMs = heartbeatOf(flags.heartbeat);
  const discoveryOpt = flags.discoveryOpt ?? [];
  keyValues('--discovery-opt', discoveryOpt);
  const strategy = STRATEGIES[flags.strategy];
  if (strategy === undefined)
    throw new FatalError(`strategy not supported: ${flags.strategy} is not one of spread, binpack and random`);
  const filters = readFilters(flags.filter);
  if (flags.clusterDriver !== 'swarm')
    throw new FatalError(`unsupported cluster ${JSON.stringify(flags.clusterDriver)}`);
  return {
    discovery,
    heartbeatMs,
    discoveryOpt,
    strategy,
    filters,
    addresses: readAddresses(flags.host, environment['SWARM_HOST']),
    tls,
    ...refresh,
    ...readClusterOptions(keyValues('--cluster-opt', flags.clusterOpt ?? [])),
    replication: readReplication(flags, environment),
    isUnauthenticated: flags.unauthenticated ?? false,
    isCorsEnabled: flags.apiEnableCors ?? false,
    isRefreshedOnNodeFilter: flags.refreshOnNodeFilter ?? false,
    refreshedNameFilter: flags.containerNameRefreshFilter === '' ? undefined : flags.containerNameRefreshFilter,
  };
}

/** Reads the program's certificate and key; undefined without TLS. @throws FatalError if a file is missing. */
export async function readTls(flags: TlsFlags, disk: Pick<Disk, 'readFile'>): Promise<ManagerTls | undefined> {
  const { tls = false, tlsverify = false, tlscacert, tlscert, tlskey } = flags;
  if (!tls && !tlsverify) {
    if (tlscacert === undefined && tlscert === undefined && tlskey === undefined) return undefined;
    throw new FatalError('--tlscert, --tlskey and --tlscacert require the use of either --tls or --tlsverify');
  }
  if (tlscert === undefined || tlskey === undefined)
    throw new FatalError('--tlscert and --tlskey must be provided when using --tls');
  if (tlsverify && tlscacert === undefined) throw new FatalError('--tlscacert must be provided when using --tlsverify');
  let pair: { readonly cert: string; readonly key: string };
  try {
    pair = await readKeyPair({ flag: '--tlscert', path: tlscert }, { flag: '--tlskey', path: tlskey }, disk);
    createSecureContext(pair);
  } catch (error) {
    throw new FatalError(`Couldn't load X509 key pair (${tlscert}, ${tlskey}): ${errorText(error)}`);
  }
  if (!tlsverify || tlscacert === undefined) return { ...pair, ca: undefined };
  try {
    return { ...pair, ca: await readCertificates({ flag: '--tlscacert', path: tlscacert }, disk) };
  } catch (error) {
    throw new FatalError(`Couldn't read CA certificate: ${errorText(error)}`);
  }
}

function readRefresh(flags: ManageFlags): Pick<ManageOptions, 'refreshMinMs' | 'refreshMaxMs' | 'failureRetries'> {
  const refreshMinMs = durationMs('--engine-refresh-min-interval', flags.engineRefreshMinInterval);
  const refreshMaxMs = durationMs('--engine-refresh-max-interval', flags.engineRefreshMaxInterval);
  if (refreshMinMs <= 0) throw new FatalError('min refresh interval should be a positive number');
  if (refreshMaxMs < refreshMinMs)
    throw new FatalError('max refresh interval cannot be less than min refresh interval');
  if (flags.engineRefreshRetry !== '3')
    throw new FatalError('--engine-refresh-retry is deprecated. Use --engine-failure-retry');
  const failureRetries = Number(flags.engineFailureRetry);
  if (!Number.isSafeInteger(failureRetries) || failureRetries <= 0)
    throw new FatalError('invalid failure retry count: --engine-failure-retry takes a whole number from 1');
  return { refreshMinMs, refreshMaxMs, failureRetries };
}

function readFilters(given: readonly string[] | undefined): readonly FilterName[] {
  if (given === undefined) return FILTERS;
  const names = listOf(given);
  const unknown = names.find((name) => !FILTERS.some((filter) => filter === name));
  if (unknown !== undefined)
    throw new FatalError(`filter not supported: ${unknown} is not one of ${FILTERS.join(', ')}`);
  return FILTERS.filter((filter) => names.includes(filter));
}

function readAddresses(given: readonly string[] | undefined, environment = ''): readonly HttpAddress[] {
  const hosts = given ?? listOf([environment]);
  return (hosts.length === 0 ? [DEFAULT_HOST] : hosts).map(listenAddress);
}

function readClusterOptions(
  options: ReadonlyMap<string, string>,
): Pick<ManageOptions, 'overcommit' | 'createRetries' | 'cpuShares'> {
  const overcommit = numberOf('swarm.overcommit', options.get('swarm.overcommit') ?? '0.05');
  if (overcommit <= -1) {
    throw new FatalError(`swarm.overcommit should be larger than -1, ${overcommit.toFixed(6)} is invalid`);
  }
  const createRetries = numberOf('swarm.createretry', options.get('swarm.createretry') ?? '0');
  if (createRetries < 0) throw new FatalError(`swarm.createretry can not be negative, ${createRetries} is invalid`);
  if (!Number.isSafeInteger(createRetries))
    throw new FatalError(`swarm.createretry should be a whole number, ${createRetries} is invalid`);
  const cpuShares = options.get('swarm.cpushares') ?? 'counts';
  if (cpuShares !== 'counts' && cpuShares !== 'docker')
    throw new FatalError(`swarm.cpushares should be counts or docker, ${JSON.stringify(cpuShares)} is invalid`);
  return { overcommit, createRetries, cpuShares };
}

function readReplication(
  { replication = false, advertise, replicationTtl }: ManageFlags,
  environment: SwarmWorld['environment'],
): Replication | undefined {
  if (!replication) return undefined;
  const given = advertise ?? environment['SWARM_ADVERTISE'] ?? '';
  if (given === '') throw new FatalError('--advertise address must be provided when using --replication');
  const address = advertisedAddress(given);
  const ttlMs = durationMs('--replication-ttl', replicationTtl);
  if (ttlMs <= 0) throw new FatalError('--replication-ttl should be a positive number');
  return { advertise: address, ttlMs };
}

function numberOf(option: string, text: string): number {
  const number = Number(text);
  if (text !== '' && Number.isFinite(number)) return number;
  throw new FatalError(`--cluster-opt ${option}: ${JSON.stringify(text)} is not a number`);
}

function listOf(texts: readonly string[]): readonly string[] {
  return texts.flatMap((text) => text.split(',').map((item) => item.trim())).filter((item) => item !== '');
}
