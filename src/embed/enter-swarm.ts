import { Code, isSwarmError, isUnspecifiedHost, refusal, splitHostPort, SwarmError } from '../base/index.js';
import { parseUnlockKey } from '../ca/index.js';
import { isEngineInSwarm } from '../daemon/engine-swarm.js';
import { withListenFlag } from '../daemon/flag-error.js';
import { forceOnce } from '../daemon/forced-start.js';
import { ENGINE_NODE_DIRECTORY, type CurrentNode } from '../daemon/local-node.js';
import type { DaemonSettings } from '../daemon/settings.js';
import type { World } from '../daemon/world.js';
import { Mark } from '../daemon/mark.js';
import type { SavedStart } from '../engine-api/cluster/state-file.js';
import { ApiError, StateFile, type LocalNode, type Resumption } from '../engine-api/index.js';
import { DockerClient } from '../platform/index.js';
import { addressesOf, freePort, savedAddresses, type Addresses } from './addresses.js';
import { controlSocketOf } from './options.js';
import { Peer } from './peers/peer.js';
import type { Seat } from './peers/seat.js';
import { resumeNode } from './resume-node.js';
import type { NodeOptions } from './types.js';

export interface Start {
  readonly options: NodeOptions;
  readonly settings: DaemonSettings;
  readonly world: World;
  readonly local: LocalNode;
  readonly current: CurrentNode;
  /** Set with the option `peers`. */
  readonly seat: Seat | undefined;
}

/** Resumes the node in the state directory. If there is none, or it was removed, it joins a swarm or creates one. */
export async function enterSwarm(start: Start, signal: AbortSignal): Promise<void> {
  const { options, settings, world, local, current } = start;
  const directory = `${settings.stateDir}/${ENGINE_NODE_DIRECTORY}`;
  const unlocking = options.unlockKey === undefined ? {} : { unlockKey: parseUnlockKey(options.unlockKey) };
  const asked = { forceNewCluster: options.forceNewCluster === true, ...unlocking };
  const forced = await forceOnce(directory, asked, world.deps, signal);
  await enter(start, directory, { ...asked, forceNewCluster: forced.forces }, signal);
  const hasOthers = (current.node?.group()?.status().members.length ?? 0) > 1;
  if (forced.isLeftOn && hasOthers && local.status().state === 'pending') {
    throw refusal(
      'forceNewCluster: an earlier start has used it, and the managers that have joined since may have later ' +
        `changes: start them, and leave it out. If they are lost too, remove ${forced.markPath}`,
    );
  }
  await forced.noteSuccess();
}

async function enter(start: Start, directory: string, resumption: Resumption, signal: AbortSignal): Promise<void> {
  const { options, world, local, current, seat } = start;
  const file = new StateFile(directory, world.deps);
  const saved = await file.load();
  if (saved === undefined) await checkNewNode(start, signal);
  else await saveGivenAddresses(saved, file, start);
  if (seat !== undefined) {
    const create = () => startNewNode(start, seat.addresses, signal);
    const deps = { ...world.deps, local, current, create, ask: seat.ask };
    const peer = await Peer.open({ ...seat, directory, resumption }, deps);
    seat.answerWith((question) => peer.answer(question, signal));
    return peer.enter(signal);
  }
  await new Mark(directory, 'forming', world.deps).clear();
  if (saved !== undefined) {
    if ((await resumeNode(start, resumption, signal)) === 'resumed') return;
    if (options.join === undefined) throw refusal('this node was removed from its swarm: pass join to join one again');
    await local.leave(true);
  }
  return startNewNode(start, await addressesOf(options, (host) => freePort(host, world.deps.random)), signal);
}

/** A node keeps its addresses, unless the options name others. */
async function saveGivenAddresses(saved: SavedStart, file: StateFile, { options, seat }: Start): Promise<void> {
  const isAdvertised = seat !== undefined || options.advertise !== undefined;
  if (!isAdvertised && options.listen === undefined) return;
  const before = splitHostPort(saved.listenAddr);
  const given = savedAddresses(seat?.addresses ?? (await addressesOf(options, async () => before.port)));
  const dataPathAddr = given.dataPathAddr || (given.advertiseAddr === saved.advertiseAddr ? saved.dataPathAddr : '');
  const keepsAdvertised = given.advertiseAddr === saved.advertiseAddr && dataPathAddr === saved.dataPathAddr;
  if (given.listenAddr === saved.listenAddr && (keepsAdvertised || !isAdvertised)) return;
  const { host } = splitHostPort(given.listenAddr);
  const localAddr = isUnspecifiedHost(host) ? '' : host;
  await file.save({ ...saved, ...given, dataPathAddr, localAddr, advertiseInterface: undefined });
}

async function checkNewNode({ options, settings, world, seat }: Start, signal: AbortSignal): Promise<void> {
  const { stateDir, executor, engineAddr } = settings;
  const { disk } = world.deps;
  if (options.forceNewCluster === true && seat === undefined)
    throw refusal(`forceNewCluster: ${stateDir} holds no node to continue with`);
  if (await disk.exists(`${stateDir}/certificates`)) {
    throw refusal(`stateDir: ${stateDir} holds the node of a swarmd without --engine-api: choose another directory`);
  }
  if (executor === 'docker' && (await isEngineInSwarm(new DockerClient(engineAddr, world.engineTls), signal))) {
    throw refusal(`engineAddr: the Docker Engine at ${engineAddr} is in a swarm itself: take it out, or name another`);
  }
}

async function startNewNode({ options, local }: Start, addresses: Addresses, signal: AbortSignal): Promise<void> {
  const common = { ...addresses, availability: '' };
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
