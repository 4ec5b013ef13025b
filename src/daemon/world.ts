import { getHeapStatistics } from 'node:v8';
import { resolve } from 'node:path';

import { parseGenericResources } from '../api/index.js';
import { cutAt, NEVER, shellWord, splitHostPort, Supervisor, type Logger } from '../base/index.js';
import { joinCsiPlugins, parseCsiPlugins, SocketCsiPlugins } from '../executors/csi-plugins.js';
import type { NodeDeps } from '../node/index.js';
import {
  AesGcm,
  BackupCipher,
  createRpcNetwork,
  CryptoRandom,
  EventLoopDelay,
  hostAddress,
  NodeCredentialHelpers,
  NodeDisk,
  NodeHttpPoster,
  NodeHttpsClient,
  NodeOutsideWeb,
  PluginSecretDrivers,
  SqliteAgentDatabase,
  SystemClock,
  WEB_CRYPTO,
  type EngineTls,
} from '../platform/index.js';
import { nodeLogs } from '../platform/log-store/node-logs.js';
import { historyInThread } from '../platform/storage/history-thread.js';
import { kernelBootId } from '../platform/system/proc.js';
import { PRODUCT_VERSION, SWARMD_PATH } from '../platform/product.js';
import { lastCrashMs } from './crash-record.js';
import { flagRefusal, overlayRefusal } from './create-node.js';
import { createOurExecutor, type CreateExecutor } from './executor.js';
import type { DaemonSettings } from './settings.js';

/**
 * Resolution of the event loop delays. `swarmctl cluster doctor` only reports delays above half a second, and a finer
 * resolution would cause most of the load of an idle manager.
 */
const LOOP_RESOLUTION_MS = 100;

/** The real implementations that a node needs. */
export interface World {
  readonly deps: NodeDeps;
  /** TLS files for the Docker engine, if it needs TLS. */
  readonly engineTls: EngineTls | undefined;
  /** Tells the networks which addresses the user has given: `host:port`, and a host or nothing. */
  readonly setAddresses: (advertised: string | undefined, dataPath: string) => void;
  /** Closes the executor and the connections to plugins, after the node has ended. */
  readonly close: () => Promise<void>;
  /** Removes what tasks of this node left behind. Called when the node leaves its swarm. */
  readonly removeTasks: (nodeId: string) => Promise<void>;
}

/** What the program that runs the node brings. */
export interface WorldDeps {
  readonly log: Logger;
  readonly engineTls?: EngineTls | undefined;
  /** How its user declines encryption. Default: by swarmd's flag. */
  readonly declineEncryption?: string;
  /** Default: the one of ours that the settings name. */
  readonly createExecutor?: CreateExecutor | undefined;
}

/** Creates the implementations for these settings. Throws InvalidArgument that names a wrong flag. */
export async function createWorld(flags: DaemonSettings, given: WorldDeps): Promise<World> {
  const { log, engineTls, createExecutor = createOurExecutor } = given;
  const { declineEncryption = 'start swarmd with --no-encrypt' } = given;
  const clock = new SystemClock();
  const random = new CryptoRandom();
  const refusal = overlayRefusal(flags);
  if (flags.executor === 'docker' && refusal !== undefined) {
    log.warn({ reason: refusal }, 'this node takes no part in overlay networks');
    const { ownerOfNetworks } = await import('../platform/network-process/client.js');
    const remedy = 'stop swarmd, and run "swarmd remove-networks"';
    if (ownerOfNetworks() === flags.stateDir)
      log.warn({ remedy }, 'the networks of an earlier run are still on this machine');
  }
  const { executor, removeTasks, setAddresses } = await createExecutor(
    {
      kind: flags.executor,
      stateDir: flags.stateDir,
      engineAddr: flags.engineAddr,
      ...(engineTls === undefined ? {} : { engineTls }),
      engineVersion: PRODUCT_VERSION,
      spansNodes: refusal === undefined,
      networkObstacle: flagRefusal(flags) === undefined ? refusal : undefined,
      allowed: {
        devices: flags.allowDevice ?? [],
        gpus: flags.allowGpus === true,
        privileged: flags.allowPrivileged === true,
      },
      labels: labelsOf(flags.label),
      genericResources: parseGenericResources(flags.genericNodeResources ?? ''),
      ...(flags.hostname === undefined ? {} : { hostname: flags.hostname }),
    },
    { clock, random, log },
  );
  const network = createRpcNetwork({ clock, log });
  const named = new SocketCsiPlugins(parseCsiPlugins(flags.csiPlugin), `${flags.stateDir}/csi`, { network });
  const docker = flags.executor === 'docker' ? await import('../executors/docker/index.js') : undefined;
  const managed = docker && new docker.EnginePlugins(flags.engineAddr);
  const csiPlugins =
    docker === undefined || managed === undefined
      ? named
      : joinCsiPlugins([named, new docker.ManagedCsiPlugins({ plugins: managed, network, log })]);
  return {
    engineTls,
    setAddresses: (addr, dataPath) => setAddresses?.({ advertised: addr ? splitHostPort(addr).host : '', dataPath }),
    close: async () => {
      await executor.close();
      csiPlugins.close();
      managed?.close();
    },
    deps: {
      disk: new NodeDisk(),
      clock,
      giveWay: (next) => void clock.setTimer(0, next),
      random,
      log,
      network,
      csiPlugins,
      crypto: WEB_CRYPTO,
      https: new NodeHttpsClient(),
      credentialHelpers: new NodeCredentialHelpers(),
      poster: new NodeHttpPoster(),
      history: { openFile: (path) => historyInThread(path, clock), bootId: kernelBootId() },
      supervisor: new Supervisor({ clock, log }, lastCrashMs(flags.stateDir)),
      outsideWeb: new NodeOutsideWeb(),
      aead: new AesGcm(),
      backupCrypto: new BackupCipher(),
      executor,
      loadManager: () => import('../node/manager-code.js'),
      secretDrivers: new PluginSecretDrivers({}, managed === undefined ? {} : { managed }),
      openDatabase: (path) => new SqliteAgentDatabase(path, clock).open(),
      openLogs: (path) => nodeLogs(path, { clock }),
      hostAddress,
      heapBytes: getHeapStatistics().heap_size_limit,
      requireEsp: refusal === undefined ? (host) => requireEsp(host, declineEncryption) : undefined,
      loopDelay: new EventLoopDelay(LOOP_RESOLUTION_MS),
      productVersion: PRODUCT_VERSION,
      recoverLine: (isLocked) => recoverLine(flags, isLocked),
    },
    removeTasks: (nodeId) => removeTasks(nodeId, NEVER),
  };
}

async function requireEsp(host: string, decline: string): Promise<void> {
  const { checkEsp } = await import('../platform/network/esp-check.js');
  await checkEsp(
    host.includes(':') ? 6 : 4,
    `${decline} to accept clear text, because a new swarm at ${host} encrypts`,
  );
}

/** Names the program by its path, because `sudo` may not find it. Never holds the key itself: it goes into the log. */
function recoverLine({ stateDir, unlockKeyFile }: DaemonSettings, isLocked: boolean): string {
  const key = isLocked ? ['--unlock-key-file', unlockKeyFile === undefined ? 'FILE' : resolve(unlockKeyFile)] : [];
  return [SWARMD_PATH, 'recover', '--state-dir', stateDir, ...key].map(shellWord).join(' ');
}

function labelsOf(given: readonly string[]): Record<string, string> {
  return Object.fromEntries(
    given.map((label) => {
      const [key, value = ''] = cutAt(label, '=');
      return [key, value];
    }),
  );
}
