import { BackupBasis, create, RaftMemberSchema, type Cluster } from '../api/index.js';
import { Code, errorText, newId, refusal, splitHostPort, SwarmError, type Logger } from '../base/index.js';
import {
  createRootCa,
  clusterSigner,
  issueLocally,
  nodeValidityMs,
  RootCa,
  SecurityConfig,
  type Credentials,
  type HttpsClient,
} from '../ca/index.js';
import { newMemberId, writeInitialState } from '../consensus/member/index.js';
import { withNewLineage } from '../features/backups/model/index.js';
import { withoutOpenRuns } from '../features/backups/model/open-runs.js';
import { withUnconfirmedRecords } from '../features/data/model/restored-records.js';
import { exposesClearText } from '../features/encryption/model/public-hosts.js';
import { readBackup, type BackupCrypto, type ReadBackup } from '../features/operator/manager/index.js';
import { kekOf } from '../manager/index.js';
import type { PeerIdentity } from '../rpc/index.js';
import { makeState, refuseUsed, writeIdentity, type NewStateDeps } from './new-state.js';
import { restoredStore } from './restored-store.js';

export interface RestoreOptions {
  /** See `backupSecret`. If there are several, each is tried. */
  readonly secret: Uint8Array | readonly Uint8Array[];
  /** An absolute path. The directory must be missing or empty. */
  readonly stateDir: string;
  /** Advertised address of this manager, `host:port`. */
  readonly advertiseAddr: string;
  /** False accepts clear text at a public address. */
  readonly encrypt?: boolean | undefined;
  /** Writes additional files to the prepared state, which then moves into place as a whole. */
  readonly layOutMore?: (staging: string, restored: Restored) => Promise<void>;
}

export interface RestoreDeps extends NewStateDeps {
  readonly backupCrypto: BackupCrypto;
  /** For the cluster's external CA, if it has one. */
  readonly https?: HttpsClient;
}

export interface Restored {
  readonly clusterId: string;
  /** The new node id of this manager. */
  readonly nodeId: string;
  readonly index: bigint;
  readonly basis: BackupBasis;
  readonly createdMs: number;
  /** The cluster's unlock key. The restored state is locked with it. */
  readonly unlockKey: Uint8Array | undefined;
  readonly cluster: Cluster;
}

/**
 * Creates the state directory of a new manager from a backup. The manager is the only member of its Raft group, in the
 * same cluster. Its new certificate comes from the cluster's root or external CA.
 * @throws SwarmError as `readBackup` does; FailedPrecondition if the directory is not empty or no CA signs. It writes
 * nothing then.
 */
export async function restore(
  file: string,
  options: RestoreOptions,
  deps: RestoreDeps,
  signal: AbortSignal,
): Promise<Restored> {
  await refuseUsed(options.stateDir, '--restore', deps.disk);
  const backup = await readBackup(file, options.secret, { disk: deps.disk, crypto: deps.backupCrypto }, signal);
  return restoreFrom(backup, options, deps, signal);
}

/** The same from a backup that was read, into a directory that the caller has found empty. */
export async function restoreFrom(
  backup: ReadBackup,
  options: Omit<RestoreOptions, 'secret'>,
  deps: Omit<RestoreDeps, 'backupCrypto'>,
  signal: AbortSignal,
): Promise<Restored> {
  refuseClearText(backup, options);
  const { stateDir, advertiseAddr: addr } = options;
  const cluster = clusterOf(backup);
  const nodeId = newId(deps.random);
  const identity = { ...(await newCredentials(cluster, nodeId, deps, signal)), kek: kekOf(cluster) };
  const { header } = backup;
  const restored: Restored = {
    clusterId: cluster.id,
    nodeId,
    index: header.index,
    basis: header.basis,
    createdMs: header.created === undefined ? 0 : Number(header.created.seconds) * 1_000,
    unlockKey: identity.kek.key,
    cluster,
  };
  await makeState(stateDir, deps.disk, async (staging) => {
    const cipher = await writeIdentity(staging, identity, deps);
    const member = create(RaftMemberSchema, { raftId: newMemberId(deps.random), nodeId, addr });
    const { index, term } = header;
    const state = {
      stateDir: staging,
      member,
      index,
      term,
      ...restoredStore({
        ...backup,
        store: withNewLineage(withUnconfirmedRecords(withoutOpenRuns(backup.store)), deps.random),
      }),
    };
    await writeInitialState(state, { ...deps, cipher }, signal);
    await options.layOutMore?.(staging, restored);
  });
  announce(restored, deps.log);
  return restored;
}

/** A swarm of private addresses has had no reason to encrypt, and a restore cannot change its networks. */
export function refuseClearText(
  { store }: ReadBackup,
  { advertiseAddr, encrypt }: Pick<RestoreOptions, 'advertiseAddr' | 'encrypt'>,
): void {
  const { host } = splitHostPort(advertiseAddr);
  if (encrypt === false || !exposesClearText(host, store)) return;
  throw refusal(
    `the containers' traffic would cross the public address ${host} in clear text: ` +
      'advertise a private address, or accept that with --no-encrypt',
  );
}

function clusterOf({ store }: ReadBackup): Cluster {
  const [cluster] = store.clusters;
  if (cluster === undefined) throw new SwarmError(Code.DATA_LOSS, 'the backup holds no cluster');
  return cluster;
}

/**
 * Gets a certificate for this manager as a new node, signed with the root's key from the backup or by the cluster's
 * external CA.
 */
async function newCredentials(
  cluster: Cluster,
  nodeId: string,
  deps: Omit<RestoreDeps, 'backupCrypto'>,
  signal: AbortSignal,
): Promise<{ readonly root: RootCa; readonly credentials: Credentials }> {
  const { rootCa } = cluster;
  if (rootCa === undefined) throw new SwarmError(Code.DATA_LOSS, 'the backup holds no root CA');
  const peer = { nodeId, role: 'swarm-manager', clusterId: cluster.id } as const;
  const nowMs = deps.clock.nowMs();
  const issuing = { ...deps, nowMs, validityMs: nodeValidityMs(cluster) };
  const root = await RootCa.fromApi(deps, rootCa, nowMs);
  if (root.canSign) return { root, credentials: await issueLocally(root, peer, issuing) };
  if (deps.https === undefined) throw unsigned('it cannot be reached from here');
  const external = { https: deps.https, identity: await strangerTo(peer, deps) };
  const { signer } = await clusterSigner({ ...cluster, rootCa }, { ...deps, external }, nowMs);
  try {
    return { root, credentials: await issueLocally(root, peer, issuing, signer, signal) };
  } catch (error) {
    signal.throwIfAborted();
    throw unsigned(errorText(error), error);
  }
}

/**
 * A temporary client certificate for the request to the external CA. The CA may refuse it, as it is not from the
 * cluster's root.
 */
async function strangerTo(peer: PeerIdentity, deps: NewStateDeps): Promise<SecurityConfig> {
  const nowMs = deps.clock.nowMs();
  const { root } = await createRootCa(deps, nowMs);
  return new SecurityConfig(root, await issueLocally(root, peer, { ...deps, nowMs }));
}

function unsigned(why: string, cause?: unknown): SwarmError {
  return new SwarmError(
    Code.FAILED_PRECONDITION,
    `an external CA signs for this cluster, and this manager gets no certificate from it: ${why}; start it, and let ` +
      'it sign this once for a client that has no certificate of the swarm',
    { cause },
  );
}

function announce(restored: Restored, log: Logger): void {
  const { clusterId, nodeId, index, basis, unlockKey } = restored;
  const fields = { 'cluster.id': clusterId, 'node.id': nodeId, 'raft.index': index.toString() };
  log.info({ ...fields, basis: BackupBasis[basis] }, 'restored from a backup');
  if (unlockKey === undefined) return;
  log.warn(fields, 'autolock is enabled: the next start needs its unlock key');
}
