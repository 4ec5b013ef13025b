import { resolve } from 'node:path';

import { invalid } from '../../base/index.js';
import { ENGINE_NODE_DIRECTORY } from '../../daemon/local-node.js';
import type { World } from '../../daemon/world.js';
import { StateFile } from '../../engine-api/index.js';
import type { Restored } from '../../node/restore.js';
import { BackupCipher } from '../../platform/index.js';

/** Flags for starting from a backup. */
export interface RestoreFlags {
  readonly restore?: string;
  readonly restoreKey?: string;
  readonly restoreKeyFile?: string;
  readonly stateDir: string;
  readonly listenRemoteApi: string;
  readonly advertiseRemoteApi?: string;
  readonly engineApi?: string;
  readonly joinAddr?: string;
  readonly encrypt?: boolean | undefined;
}

/**
 * Restores the backup in the flags to the node's state directory. The daemon then starts with that state.
 * @returns undefined if the flags name no backup.
 */
export async function restoreFromFlags(
  flags: RestoreFlags,
  { deps }: World,
  signal: AbortSignal,
): Promise<Restored | undefined> {
  const file = flags.restore;
  if (file === undefined) {
    if (flags.restoreKey === undefined && flags.restoreKeyFile === undefined) return undefined;
    throw invalid('--restore-key and --restore-key-file: only valid with --restore');
  }
  if (flags.joinAddr !== undefined) {
    throw invalid('--restore and --join-addr: cannot be used together');
  }
  const secret = await secretOf(flags, deps.disk);
  const stateDir = flags.engineApi === undefined ? flags.stateDir : `${flags.stateDir}/${ENGINE_NODE_DIRECTORY}`;
  const advertiseAddr = flags.advertiseRemoteApi ?? flags.listenRemoteApi;
  const all = { ...deps, backupCrypto: new BackupCipher() };
  const layOutMore = async (staging: string, restored: Restored): Promise<void> => {
    if (flags.engineApi !== undefined) await rememberStart(flags, deps.disk, staging, restored);
  };
  const { restore } = await import('../../node/restore.js');
  return restore(resolve(file), { secret, stateDir, advertiseAddr, encrypt: flags.encrypt, layOutMore }, all, signal);
}

async function secretOf(flags: RestoreFlags, disk: World['deps']['disk']): Promise<readonly Uint8Array[]> {
  const { restoreKey, restoreKeyFile } = flags;
  const { openingSecrets } = await import('../../features/operator/manager/index.js');
  if (restoreKey !== undefined && restoreKeyFile === undefined) return openingSecrets(restoreKey, '--restore-key');
  if (restoreKeyFile !== undefined && restoreKey === undefined) {
    return openingSecrets(await disk.readFile(resolve(restoreKeyFile)), `--restore-key-file ${restoreKeyFile}`);
  }
  throw invalid('--restore: needs the key of the backup: --restore-key-file FILE or --restore-key KEY');
}

/** Saves start options for the Engine API, as after an init on this machine. */
export async function rememberStart(
  flags: Pick<RestoreFlags, 'listenRemoteApi' | 'advertiseRemoteApi'>,
  disk: World['deps']['disk'],
  stateDir: string,
  { cluster }: Restored,
): Promise<void> {
  await new StateFile(stateDir, { disk }).save({
    localAddr: '',
    remoteAddr: '',
    listenAddr: flags.listenRemoteApi,
    advertiseAddr: flags.advertiseRemoteApi ?? '',
    dataPathAddr: '',
    defaultAddressPool: cluster.defaultAddressPool,
    subnetSize: cluster.subnetSize,
    dataPathPort: cluster.VXLANUDPPort,
    joinInProgress: false,
  });
}
