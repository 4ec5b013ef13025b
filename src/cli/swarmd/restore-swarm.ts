import { X509Certificate } from 'node:crypto';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { resolve } from 'node:path';

import { minuteText, msFromTimestamp } from '../../api/index.js';
import { errorText, NEVER, refusal, shellWord, SILENT_LOGGER, splitHostPort, type Disk } from '../../base/index.js';
import { formatUnlockKey } from '../../ca/index.js';
import { ENGINE_NODE_DIRECTORY } from '../../daemon/local-node.js';
import { completeAddress } from '../../engine-api/cluster/addresses.js';
import { builtImages } from '../../features/backups/manager/index.js';
import type { RestoredSwarm } from '../../features/machines/client/machine.js';
import { readBackup, type ReadBackup } from '../../features/operator/manager/index.js';
import { kekOf } from '../../manager/index.js';
import { refuseUsed } from '../../node/new-state.js';
import { refuseClearText, restoreFrom } from '../../node/restore.js';
import {
  AesGcm,
  BackupCipher,
  CryptoRandom,
  NodeDisk,
  NodeHttpsClient,
  SystemClock,
  WEB_CRYPTO,
} from '../../platform/index.js';
import { openSource, type BackupSource } from './backup-source.js';
import { flagsToServe } from './listeners.js';
import { rememberStart } from './restore.js';

export interface RestoreCommandFlags {
  readonly stateDir: string;
  readonly advertiseAddr: string;
  readonly keyFile?: string;
  readonly snapshot?: string;
  readonly encrypt: boolean;
  readonly dryRun?: boolean;
  readonly json?: boolean;
  readonly name?: string;
}

/** The work of `swarmd restore`. */
export async function runRestore(file: string, flags: RestoreCommandFlags): Promise<void> {
  const scratch = await mkdtemp(`${tmpdir()}/swarmd-restore-`);
  await using cleanUp = new AsyncDisposableStack();
  cleanUp.defer(() => rm(scratch, { recursive: true }));
  const restored = await restoreSwarm(file, flags, scratch);
  process.stdout.write(`${flags.json === true ? JSON.stringify(restored) : summary(restored, flags)}\n`);
}

/** It may be repeated: a state of the same swarm stays as it is. */
async function restoreSwarm(file: string, flags: RestoreCommandFlags, scratch: string): Promise<RestoredSwarm> {
  const disk = new NodeDisk();
  const backupCrypto = new BackupCipher();
  const advertiseAddr = completeAddress(flags.advertiseAddr, '--advertise-addr');
  const stateDir = resolve(flags.stateDir, ENGINE_NODE_DIRECTORY);
  const source = await openSource({ ...flags, file, name: flags.name ?? file, scratch }, disk);
  const backup = await readBackup(source.path, source.secret, { disk, crypto: backupCrypto }, NEVER).catch(
    (error: unknown) => Promise.reject(refusal(errorText(error).replace(source.path, 'the backup'))),
  );
  const isKept = await hasManagerOf(backup, stateDir, disk);
  const place = { stateDir, advertiseAddr, encrypt: flags.encrypt };
  if (!isKept) refuseClearText(backup, place);
  const { host, port } = splitHostPort(advertiseAddr);
  const key = backup.store.clusters.map(kekOf)[0]?.key;
  const result = {
    isKept,
    createdMs: msFromTimestamp(backup.header.created),
    flags: flagsToServe(backup.header.listeners, host),
    unlockKey: key === undefined ? '' : formatUnlockKey(key),
    formerManagerIds: backup.membership.members.map(({ nodeId }) => nodeId),
  };
  if (flags.dryRun === true) return { ...result, images: [], missingImages: [] };
  // The images come first, so that no task fails for the lack of one.
  const images = await loadImages(backup, source);
  if (!isKept) {
    const listen = { listenRemoteApi: `0.0.0.0:${port}`, advertiseRemoteApi: advertiseAddr };
    const base = { disk, clock: new SystemClock(), random: new CryptoRandom(), log: SILENT_LOGGER };
    const deps = { ...base, crypto: WEB_CRYPTO, aead: new AesGcm(), https: new NodeHttpsClient() };
    const layOutMore = rememberStart.bind(undefined, listen, disk);
    await restoreFrom(backup, { ...place, layOutMore }, deps, NEVER);
  }
  return { ...result, ...images };
}

/** @throws SwarmError FailedPrecondition if the directory holds any other node. */
async function hasManagerOf({ header }: ReadBackup, stateDir: string, disk: Disk): Promise<boolean> {
  const path = `${stateDir}/certificates/swarm-node.crt`;
  if (!(await disk.exists(path))) return refuseUsed(stateDir, 'a restore', disk).then(() => false);
  const names = new X509Certificate(await disk.readFile(path)).subject.split('\n');
  if (names.includes(`O=${header.clusterId}`) && names.includes('OU=swarm-manager')) return true;
  const remedy =
    'on a worker, run "docker swarm leave"; on a manager, stop swarmd and move that folder away, because it may be the only copy of its swarm';
  throw refusal(`${stateDir} holds a worker, or a node of another swarm: ${remedy}`);
}

async function loadImages(
  { store }: ReadBackup,
  source: BackupSource,
): Promise<Pick<RestoredSwarm, 'images' | 'missingImages'>> {
  const images: string[] = [];
  const missingImages: string[] = [];
  for (const image of builtImages(store.services))
    ((await source.loadImage(image)) ? images : missingImages).push(image);
  return { images, missingImages };
}

function summary(restored: RestoredSwarm, { dryRun }: RestoreCommandFlags): string {
  const { isKept, createdMs, flags, unlockKey, missingImages } = restored;
  const backup = `The backup of ${minuteText(createdMs)}`;
  if (dryRun === true) return `${backup} was read, and is intact.`;
  const setup = ['swarmd', 'setup', ...(flags.length === 0 ? [] : ['--', ...flags])].map(shellWord).join(' ');
  return [
    isKept ? 'This machine has a manager of that swarm already, and keeps its state.' : `${backup} is restored.`,
    ...missingImages.map((image) => `The backup lacks the image ${image}: deploy its project again.`),
    `Start the manager with: ${setup}`,
    ...(unlockKey === '' ? [] : [`The swarm is locked. Give docker swarm unlock its key: ${unlockKey}`]),
  ].join('\n');
}
