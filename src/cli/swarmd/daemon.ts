import { setMaxListeners } from 'node:events';
import { resolve } from 'node:path';

import {
  canceled,
  Code,
  errorText,
  invalid,
  joinHostPort,
  LinkedController,
  splitHostPort,
  SwarmError,
  type Logger,
} from '../../base/index.js';
import { parseUnlockKey, tlsProblemOf } from '../../ca/index.js';
import { isCrash, recordCrash } from '../../daemon/crash-record.js';
import { createNode } from '../../daemon/create-node.js';
import { engineTls } from '../../daemon/engine-access.js';
import { checkEngineSwarm } from '../../daemon/engine-swarm.js';
import { runEngine } from '../../daemon/engine.js';
import { withListenFlag } from '../../daemon/flag-error.js';
import { forceOnce } from '../../daemon/forced-start.js';
import { createLocalNode, ENGINE_NODE_DIRECTORY } from '../../daemon/local-node.js';
import { raftTiming } from '../../daemon/raft-timing.js';
import { checkSocketPath } from '../../daemon/socket-path.js';
import { createWorld, type World } from '../../daemon/world.js';
import { warnOfEarlierUnit } from '../../features/machines/client/setup/installed.js';
import type { NodeOptions } from '../../node/index.js';
import { NodeDisk, PinoLogger, raisePriority } from '../../platform/index.js';
import { thisHost } from '../../platform/machines/this-host.js';
import { releaseMemoryAfterWork } from '../../platform/system/release-memory.js';
import type { ServedDashboard } from './dashboard.js';
import { checkEarlierState } from './earlier-state.js';
import { externalCasOf } from './external-ca.js';
import { checkForcedState, isTcp } from './flag-rules.js';
import type { DaemonFlags } from './flags.js';
import { importFromFlags } from './import-docker.js';
import { listenersOf } from './listeners.js';
import { Observation } from './observation.js';
import { restoreFromFlags } from './restore.js';
import { withSecretFiles } from './secret-files.js';
import { withDirectoryRemedy } from './state-directory.js';

const DEFAULT_STATE_DIR = '/var/lib/swarmd';
const DEFAULT_SOCKET = '/var/run/swarmd.sock';

/** How long a stop may take before the process exits. */
const STOP_TIMEOUT_MS = 15_000;

/** Runs the daemon until a stop signal. Returns the exit code. */
export async function runDaemon(given: DaemonFlags): Promise<number> {
  // First, so that the threads for the disk inherit it.
  raisePriority();
  // Many components listen to the same stop signal. This is by design, so disable Node's leak warning.
  setMaxListeners(0);
  const outside = { disk: new NodeDisk(), environment: process.env };
  const flags = await withSecretFiles(completed(given), outside.disk);
  const world = await createWorld(flags, {
    engineTls: isTcp(flags.engineAddr) ? await engineTls(flags, outside) : undefined,
    log: PinoLogger.create({ level: flags.logLevel, format: logFormat(flags) }),
  });
  const signal = stopSignal(world.deps.log);
  const onCrash = (error: unknown): void => recordCrash(flags.stateDir, error, world.deps.log);
  process.on('uncaughtExceptionMonitor', onCrash);
  warnOfEarlierUnit(thisHost(), world.deps.log);
  using life = new LinkedController(signal);
  const releasing = releaseMemoryAfterWork(world.deps, life.signal).catch(() => undefined);
  try {
    await checkEarlierState(flags, world.deps.disk);
    await checkEngineSwarm(flags, world.engineTls, nodeDirectory(flags), world.deps, signal);
    await using observation = await Observation.open(flags, world.deps);
    await using dashboard = await dashboardOf(flags, observation, world);
    const restored = await restoreFromFlags(flags, world, signal);
    await importFromFlags(flags, nodeDirectory(flags), resumption(flags).unlockKey, world, signal).catch(withRemedy);
    await checkForcedState(flags, nodeDirectory(flags), world.deps.disk);
    const start = { ...flags, forceNewCluster: await isForced(flags, observation.ready, world, signal) };
    if (flags.engineApi === undefined)
      await runNode(start, restored?.unlockKey, withLinks(world, dashboard), observation, signal);
    else await runWithEngineApi(start, flags.engineApi, withLinks(world, dashboard), observation, signal);
    return 0;
  } catch (error) {
    if (signal.aborted) return 0;
    if (isCrash(error)) onCrash(error);
    throw withDirectoryRemedy(error, flags.stateDir);
  } finally {
    life.abort(canceled('swarmd'));
    await releasing;
    await world.close();
  }
}

/** Whether this start forces a new cluster. A unit cannot answer a refusal, so a needless flag is only logged. */
async function isForced(
  flags: DaemonFlags,
  ready: Promise<void>,
  { deps }: World,
  signal: AbortSignal,
): Promise<boolean> {
  const forced = await forceOnce(nodeDirectory(flags), resumption(flags), deps, signal);
  if (forced.isNeedless) deps.log.warn({}, 'a majority of the managers runs, so --force-new-cluster has no effect');
  if (forced.isLeftOn)
    deps.log.warn({}, `an earlier start has used --force-new-cluster: to use it again, remove ${forced.markPath}`);
  ready
    .then(forced.noteSuccess)
    .catch((error: unknown) =>
      deps.log.error({ error: errorText(error) }, 'leave out --force-new-cluster at the next start'),
    );
  return forced.forces;
}

/** Text for terminals, JSON for everything else. */
function logFormat({ logFormat: format }: DaemonFlags): 'text' | 'json' {
  if (format !== 'auto') return format;
  return process.stderr.isTTY ? 'text' : 'json';
}

async function runWithEngineApi(
  flags: DaemonFlags,
  url: string,
  world: World,
  current: Observation,
  signal: AbortSignal,
): Promise<void> {
  const resumed = resumption(flags);
  const deps = { ...world.deps, listeners: listenersOf(flags) };
  const node = createLocalNode(flags, controlSocket(flags), { ...world, deps }, current);
  const startNode = () => node.resume(signal, resumed);
  await runEngine(flags, { url, urlName: '--engine-api', node, current, startNode }, world, signal);
}

async function dashboardOf(
  flags: DaemonFlags,
  observation: Observation,
  { deps }: World,
): Promise<ServedDashboard | undefined> {
  const { listenDashboard } = flags;
  if (listenDashboard === undefined) return undefined;
  // Import on demand: most nodes serve no dashboard.
  const { serveDashboard } = await import('./dashboard.js');
  const socket = controlSocket(flags) === DEFAULT_SOCKET ? {} : { socket: resolve(controlSocket(flags)) };
  return serveDashboard({ ...flags, listenDashboard, ...socket }, () => observation.node, deps);
}

/** Lets clients of the control socket create login links for the dashboard. */
function withLinks(world: World, dashboard: ServedDashboard | undefined): World {
  if (dashboard === undefined) return world;
  return { ...world, deps: { ...world.deps, dashboardLink: dashboard.newLink } };
}

/** Completes relative paths and addresses. */
function completed(flags: DaemonFlags): DaemonFlags {
  const { advertiseRemoteApi: advertised, listenRemoteApi } = flags;
  const all = { ...flags, stateDir: absolute(flags.stateDir) };
  checkSocketPath(controlSocket(all), '--listen-control-api');
  if (flags.engineApi?.startsWith('unix://') === true) {
    checkSocketPath(flags.engineApi.slice('unix://'.length), '--engine-api');
  }
  // If the flag has no port, advertise the listening port.
  if (advertised === undefined || !/^[^:[\]\s]+$/.test(advertised)) return all;
  return { ...all, advertiseRemoteApi: joinHostPort(advertised, splitHostPort(listenRemoteApi).port) };
}

async function runNode(
  flags: DaemonFlags,
  restoredKey: Uint8Array | undefined,
  world: World,
  observation: Observation,
  signal: AbortSignal,
): Promise<void> {
  const externalCas = await externalCasOf(flags.externalCa, world.deps);
  // A restored manager is already locked. Only now is its key known.
  const unlocked = restoredKey === undefined ? {} : { unlockKey: restoredKey };
  world.setAddresses(flags.advertiseRemoteApi, '');
  const node = createNode(flags, { ...nodeOptions(flags), externalCas, ...unlocked }, world.deps);
  observation.node = node;
  node.ready.then(
    () => world.deps.log.info({ 'node.id': node.view().nodeId, role: node.view().role }, 'node is ready'),
    () => undefined,
  );
  const addresses = { '--listen-remote-api': flags.listenRemoteApi, '--listen-control-api': controlSocket(flags) };
  await node.run(signal).catch((error: unknown) => withRemedy(withListenFlag(error, addresses)));
}

/** Adds a remedy if the node is locked. */
function withRemedy(error: unknown): never {
  if (tlsProblemOf(error) !== 'locked') throw error;
  const remedy =
    'start it with --unlock-key-file FILE or --unlock-key SWMKEY-1-…; to get it, run on another manager: swarmctl cluster unlock-key';
  throw new SwarmError(Code.FAILED_PRECONDITION, `${errorText(error)}: ${remedy}`, { cause: error });
}

function nodeOptions(flags: DaemonFlags): NodeOptions {
  return {
    stateDir: flags.stateDir,
    listenRemoteApi: flags.listenRemoteApi,
    listenControlApi: controlSocket(flags),
    ...(flags.advertiseRemoteApi === undefined ? {} : { advertiseRemoteApi: flags.advertiseRemoteApi }),
    ...(flags.joinAddr === undefined ? {} : { joinAddr: flags.joinAddr }),
    ...(flags.joinToken === undefined ? {} : { joinToken: flags.joinToken }),
    ...(flags.autolock === undefined ? {} : { autoLockManagers: flags.autolock }),
    ...resumption(flags),
    timing: raftTiming(flags),
  };
}

/** Flags for restarting an existing node. */
export function resumption({
  unlockKey,
  forceNewCluster,
}: Partial<DaemonFlags>): Pick<NodeOptions, 'unlockKey' | 'forceNewCluster'> {
  return {
    ...(unlockKey === undefined ? {} : { unlockKey: unlockKeyOf(unlockKey) }),
    ...(forceNewCluster === undefined ? {} : { forceNewCluster }),
  };
}

function unlockKeyOf(text: string): Uint8Array {
  try {
    return parseUnlockKey(text);
  } catch {
    throw invalid('--unlock-key: invalid key string: write SWMKEY-1-… as swarmctl cluster unlock-key prints it');
  }
}

/** Directory of the node's state. */
function nodeDirectory({ stateDir, engineApi }: DaemonFlags): string {
  return engineApi === undefined ? stateDir : `${stateDir}/${ENGINE_NODE_DIRECTORY}`;
}

function controlSocket(flags: DaemonFlags): string {
  if (flags.listenControlApi !== undefined) return flags.listenControlApi.replace(/^unix:\/\//, '');
  return flags.stateDir === DEFAULT_STATE_DIR ? DEFAULT_SOCKET : `${flags.stateDir}/swarmd.sock`;
}

function absolute(path: string): string {
  return path.startsWith('/') ? path : `${process.cwd()}/${path.replace(/^\.\//, '')}`;
}

/** Aborts at the first SIGINT or SIGTERM. A second signal, or a stop that takes too long, exits the process. */
function stopSignal(log: Logger): AbortSignal {
  const stop = new AbortController();
  const onSignal = (name: NodeJS.Signals): void => {
    if (stop.signal.aborted) process.exit(1);
    log.info({ signal: name }, 'stopping');
    stop.abort(canceled('swarmd'));
    setTimeout(() => {
      log.error({}, 'stopping takes too long: exiting now');
      process.exit(1);
    }, STOP_TIMEOUT_MS).unref();
  };
  process.on('SIGINT', onSignal).on('SIGTERM', onSignal);
  return stop.signal;
}
