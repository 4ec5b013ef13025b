import { Code, refusal, SwarmError, type Clock, type Disk, type Logger, type Random } from '../../base/index.js';
import {
  isFipsCluster,
  KeyFiles,
  loadSecurity,
  type Kek,
  type KeyHeaders,
  type SecurityConfig,
  type WebCrypto,
} from '../../ca/index.js';
import type { MemberState } from '../../consensus/member/index.js';
import { storedDataKeys } from '../../manager/index.js';
import type { Entry } from '../../raft/index.js';
import { openEnvelope } from './envelope.js';
import { readLogFiles } from './log-files.js';
import { readSnapshotFiles, type OpenEnvelope } from './snapshot-files.js';

/** The manager state of a stopped Docker engine. */
export interface DockerState {
  readonly security: SecurityConfig;
  /** The cluster's unlock key. */
  readonly kek: Kek;
  readonly raft: MemberState;
}

export interface DockerStateOptions {
  /** The subdirectory `swarm` of the engine's data directory. */
  readonly directory: string;
  readonly unlockKey?: Uint8Array;
  /** Accept an expired certificate. */
  readonly allowExpired: boolean;
}

export interface DockerStateDeps {
  readonly disk: Disk;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
  readonly crypto: WebCrypto;
  /** Whether another process has locked this file. */
  readonly isLocked: (path: string) => boolean;
}

/**
 * Reads the state of a Docker manager without changing it.
 * @throws SwarmError that says what is wrong; with a `TlsProblem` if it is the certificate or key.
 */
export async function readDockerState(
  { directory, unlockKey, allowExpired }: DockerStateOptions,
  deps: DockerStateDeps,
  signal: AbortSignal,
): Promise<DockerState> {
  const certificates = `${directory}/certificates`;
  const unlocking = unlockKey === undefined ? {} : { unlockKey };
  const keyFiles = new KeyFiles({ directory: certificates, isForeign: true, ...unlocking }, deps);
  const loaded = await loadSecurity(keyFiles, deps, { nowMs: deps.clock.nowMs(), allowExpired });
  if (loaded.kind !== 'loaded') {
    throw refusal(
      `${directory} holds no node of a swarm: name the directory "swarm" in the data directory of the stopped Docker ` +
        'engine, such as /var/lib/docker/swarm',
    );
  }
  const { peer } = loaded.security;
  if (peer.role !== 'swarm-manager') {
    throw refusal(
      `${directory} belongs to a worker: only managers hold the state of a swarm, so name the directory of a manager`,
    );
  }
  if (isFipsCluster(peer.clusterId)) throw refusal('node is not FIPS-enabled but cluster requires FIPS');
  const keys = await dataKeys(await keyFiles.headers(), keyFiles.kek, certificates, deps.crypto);
  const raft = await readRaft(`${directory}/raft`, keys, deps, signal);
  if (raft.member.nodeId !== peer.nodeId) {
    const owners = `node ${peer.nodeId}, and the log is of ${raft.member.nodeId}`;
    throw refusal(`the certificate in ${directory} is of ${owners}: they must be from the same engine`);
  }
  return { security: loaded.security, kek: keyFiles.kek, raft };
}

async function dataKeys(
  headers: KeyHeaders,
  { key: kek }: Kek,
  directory: string,
  crypto: WebCrypto,
): Promise<readonly Uint8Array[]> {
  const stored = storedDataKeys(headers);
  if (stored.length === 0) throw refusal(`the node key in ${directory} is not of a manager that has run`);
  const keks = kek === undefined ? [] : [kek];
  const opened = await Promise.all(stored.map((text) => openEnvelope(Buffer.from(text, 'base64'), keks, crypto)));
  const keys = opened.filter((key) => key !== undefined);
  if (keys.length === stored.length) return keys;
  throw new SwarmError(Code.DATA_LOSS, `the headers of the node key in ${directory} are damaged`);
}

async function readRaft(
  directory: string,
  keys: readonly Uint8Array[],
  deps: DockerStateDeps,
  signal: AbortSignal,
): Promise<MemberState> {
  const open: OpenEnvelope = async (envelope, where) => {
    signal.throwIfAborted();
    const plain = await openEnvelope(envelope, keys, deps.crypto);
    if (plain !== undefined) return plain;
    throw refusal(
      `${where} cannot be decrypted with the key beside it: restore certificates and log from the same moment`,
    );
  };
  const files = `${directory}/wal-v3-encrypted`;
  await refuseRunning(files, deps);
  const snapshot = await readSnapshotFiles(`${directory}/snap-v3-encrypted`, open, deps, signal);
  const log = await readLogFiles(deps.disk, files, snapshot?.metadata.index ?? 0n);
  if (log === undefined) throw refusal(`${files} holds no log, without which there is no state of a swarm`);
  const entries: Entry[] = [];
  for (const entry of log.entries) {
    entries.push({ ...entry, Data: await open(entry.Data, `entry ${entry.Index} in ${files}`) });
  }
  return { ...log, snapshot, entries };
}

/** A running engine locks the log files that it writes. */
async function refuseRunning(files: string, { disk, isLocked }: DockerStateDeps): Promise<void> {
  const names = (await disk.exists(files)) ? (await disk.list(files)).map(({ name }) => name) : [];
  if (!names.some((name) => name.endsWith('.wal') && isLocked(`${files}/${name}`))) return;
  throw refusal(`${files} is in use: stop the Docker engine that it belongs to first, and keep it stopped`);
}
