import { Code, isSwarmError, isUnspecifiedHost, refusal, splitHostPort, SwarmError } from '../base/index.js';
import { parseUnlockKey } from '../ca/index.js';
import { isEngineInSwarm } from '../daemon/engine-swarm.js';
import { withListenFlag } from '../daemon/flag-error.js';
import { ENGINE_NODE_DIRECTORY } from '../daemon/local-node.js';
import type { DaemonSettings } from '../daemon/settings.js';
import type { World } from '../daemon/world.js';
import type { SavedStart } from '../engine-api/cluster/state-file.js';
import { ApiError, StateFile, type LocalNode } from '../engine-api/index.js';
import { DockerClient } from '../platform/index.js';
import { addressesOf, freePort } from './addresses.js';
import { controlSocketOf } from './options.js';
import type { NodeOptions } from './types.js';

export interface Start {
  readonly options: NodeOptions;
  readonly settings: DaemonSettings;
  readonly world: World;
  readonly local: LocalNode;
}

/** Resumes the node in the state directory. If there is none, it joins a swarm or creates one. */
export async function enterSwarm(start: Start, signal: AbortSignal): Promise<void> {
  const file = new StateFile(`${start.settings.stateDir}/${ENGINE_NODE_DIRECTORY}`, start.world.deps);
  const saved = await file.load();
  if (saved === undefined) {
    await checkNewNode(start, signal);
    return startNewNode(start, signal);
  }
  const moved = await withGivenAddresses(saved, start.options);
  if (moved !== saved) await file.save(moved);
  return resume(start, signal);
}

async function resume({ options, local }: Start, signal: AbortSignal): Promise<void> {
  const { unlockKey, forceNewCluster = false } = options;
  await local.resume(signal, {
    forceNewCluster,
    ...(unlockKey === undefined ? {} : { unlockKey: parseUnlockKey(unlockKey) }),
  });
  const { state, error } = local.status();
  if (state === 'error') throw refusal(error);
  if (state !== 'locked') return;
  const problem = unlockKey === undefined ? 'is missing, and this manager is locked' : 'does not unlock this manager';
  throw refusal(`unlockKey ${problem}: on another manager, swarmctl cluster unlock-key prints it`);
}

/** A node keeps its addresses, unless the options name others. */
async function withGivenAddresses(saved: SavedStart, options: NodeOptions): Promise<SavedStart> {
  const before = splitHostPort(saved.listenAddr);
  const isGiven = options.listen !== undefined || options.advertise !== undefined;
  const given = await addressesOf(options, async () => before.port);
  const keepsAdvertised = options.advertise === undefined || given.advertiseAddr === saved.advertiseAddr;
  if (!isGiven || (given.listenAddr === saved.listenAddr && keepsAdvertised)) return saved;
  const { host } = splitHostPort(given.listenAddr);
  return { ...saved, ...given, advertiseInterface: undefined, localAddr: isUnspecifiedHost(host) ? '' : host };
}

async function checkNewNode({ options, settings, world }: Start, signal: AbortSignal): Promise<void> {
  const { stateDir, executor, engineAddr } = settings;
  const { disk } = world.deps;
  if (options.forceNewCluster === true) throw refusal(`forceNewCluster: ${stateDir} holds no node to continue with`);
  if (await disk.exists(`${stateDir}/certificates`)) {
    throw refusal(`stateDir: ${stateDir} holds the node of a swarmd without --engine-api: choose another directory`);
  }
  if (executor === 'docker' && (await isEngineInSwarm(new DockerClient(engineAddr, world.engineTls), signal))) {
    throw refusal(`engineAddr: the Docker Engine at ${engineAddr} is in a swarm itself: take it out, or name another`);
  }
}

async function startNewNode({ options, world, local }: Start, signal: AbortSignal): Promise<void> {
  const addresses = await addressesOf(options, (host) => freePort(host, world.deps.random));
  const common = { ...addresses, dataPathAddr: '', availability: '' };
  const { join } = options;
  try {
    if (join !== undefined) await local.join({ ...common, remoteAddrs: [join.address], joinToken: join.token }, signal);
    else await local.init({ ...common, ...NEW_SWARM, encrypt: options.encrypt });
  } catch (error) {
    const cause = error instanceof ApiError && isSwarmError(error.cause) ? error.cause : error;
    const named = withListenFlag(cause, { listen: addresses.listenAddr, controlSocket: controlSocketOf(options) });
    if (named !== cause || !(cause instanceof Error)) throw named;
    throw join === undefined ? initFailure(cause) : joinFailure(cause, join.address);
  }
}

/** Docker's defaults. */
const NEW_SWARM = {
  name: '',
  dataPathPort: 0,
  forceNewCluster: false,
  autoLockManagers: false,
  defaultAddressPool: undefined,
  subnetSize: 0,
};

/** The options were checked, so the only request that can be wrong is one that leaves the advertised address open. */
function initFailure(error: Error): Error {
  const isAmbiguous = error instanceof ApiError && error.kind === 'invalid-parameter';
  return isAmbiguous ? refusal(`advertise is needed: ${error.message}`) : error;
}

/** Docker's text for a late join promises that it continues, but this node is closed. */
function joinFailure(error: Error, address: string): Error {
  const isLate = error instanceof ApiError && error.kind === 'unavailable';
  const code = isLate ? Code.UNAVAILABLE : isSwarmError(error) ? error.code : Code.UNKNOWN;
  const reason = isLate ? 'it did not take this node in time' : error.message;
  return new SwarmError(code, `join: cannot join the swarm at ${address}: ${reason}`, { cause: error });
}
