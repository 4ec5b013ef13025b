import { Code, errorText, isSwarmError, randomInt, SECOND_MS, sleep, type Logger } from '../../base/index.js';
import { readAddress } from '../../classic/discovery/index.js';
import { discoveryText, openNamedDiscovery, withoutToken } from './discovery.js';
import { durationMs, FatalError } from './flags.js';
import type { SwarmWorld } from './world.js';

/** Flags of `swarm join`. */
export interface JoinFlags {
  readonly advertise?: string;
  readonly heartbeat: string;
  readonly ttl: string;
  readonly delay: string;
  readonly discoveryOpt?: readonly string[];
}

/** Maximum delay before a failed registration is retried. */
const RETRY_MS = 10_000;

/** Registers an engine periodically, until the signal aborts. */
export async function joinCluster(
  args: readonly string[],
  flags: JoinFlags,
  world: SwarmWorld,
  log: Logger,
): Promise<void> {
  const { clock, signal, random, environment } = world;
  const text = discoveryText(args, environment, 'join');
  const address = advertisedAddress(flags.advertise ?? environment['SWARM_ADVERTISE']);
  const delayMs = durationMs('--delay', flags.delay);
  if (delayMs < 0) throw new FatalError('--delay should not be a negative number');
  const heartbeatMs = heartbeatOf(flags.heartbeat);
  const ttlMs = durationMs('--ttl', flags.ttl);
  if (ttlMs <= heartbeatMs) throw new FatalError('--ttl must be strictly superior to the heartbeat value');
  const discoveryOptions = { ...flags, heartbeatMs, ttlMs, sessionMs: ttlMs };
  const { discovery } = await openNamedDiscovery(text, discoveryOptions, world, log);
  if (delayMs > 0) {
    const chosenMs = randomInt(random, delayMs);
    log.info({}, `Add a random delay ${durationText(chosenMs)} to avoid synchronized registration`);
    await sleep(clock, chosenMs, signal);
  }
  const fields = { addr: address, discovery: withoutToken(text) };
  while (!signal.aborted) {
    log.info(fields, `Registering on the discovery service every ${durationText(heartbeatMs)}...`);
    const isRegistered = await discovery.register(address, signal).then(
      () => true,
      (error: unknown) => {
        if (isSwarmError(error, Code.UNIMPLEMENTED)) throw error;
        if (!signal.aborted) log.error({}, errorText(error));
        return false;
      },
    );
    await sleep(clock, isRegistered ? heartbeatMs : Math.min(heartbeatMs, RETRY_MS), signal).catch(() => undefined);
  }
}

/** The address at which others reach this engine or manager. @throws FatalError. */
export function advertisedAddress(text = ''): string {
  if (text === '') throw new FatalError('missing mandatory --advertise flag');
  const read = readAddress(text);
  if ('problem' in read) throw new FatalError('--advertise should be of the form ip:port or hostname:port');
  return read.address;
}

/** @throws FatalError for less than a second. */
export function heartbeatOf(text: string): number {
  const ms = durationMs('--heartbeat', text);
  if (ms < SECOND_MS) throw new FatalError('--heartbeat should be at least one second');
  return ms;
}

/** A duration as Go prints it, such as `1m0s`. */
export function durationText(ms: number): string {
  if (ms === 0) return '0s';
  if (ms < SECOND_MS) return `${ms}ms`;
  const hours = Math.floor(ms / 3_600_000);
  const minutes = Math.floor(ms / 60_000) % 60;
  const seconds = (ms % 60_000) / SECOND_MS;
  return `${hours > 0 ? `${hours}h` : ''}${hours + minutes > 0 ? `${minutes}m` : ''}${seconds}s`;
}
