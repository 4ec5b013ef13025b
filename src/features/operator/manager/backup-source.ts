import {
  BackupBasis,
  BackupHeaderSchema,
  ClusterSnapshotSchema,
  create,
  Operator,
  timestampFromMs,
  type BackupPiece,
  type ManagerListeners,
} from '../../../api/index.js';
import { errorText, refusal, WakeUp, within, type Clock, type Logger } from '../../../base/index.js';
import type { RaftGroup } from '../../../consensus/group/index.js';
import { createClient, dialManager, type RpcNetwork, type TlsIdentitySource } from '../../../rpc/index.js';
import type { ReplicatedStore } from '../../../store/index.js';
import { askMember } from './ask-members.js';
import { encodePieces } from './backup-pieces.js';

/** Timeout for asking the leader for its committed index. */
const ASK_TIMEOUT_MS = 2_000;

/** Timeout for this member to apply the leader's committed index, or for a quorum to confirm that this member leads. */
const CATCH_UP_TIMEOUT_MS = 10_000;

export interface BackupSourceDeps {
  readonly group: RaftGroup;
  readonly store: Pick<ReplicatedStore, 'save' | 'version'>;
  readonly network: Pick<RpcNetwork, 'dial'>;
  readonly identity: TlsIdentitySource;
  readonly clock: Clock;
  readonly log: Logger;
  readonly version: string;
  readonly listeners?: ManagerListeners | undefined;
}

/**
 * The state of the cluster at one index, in pieces, while writes continue. A member that cannot find out whether it is
 * up to date sends what it has, and records this in the header.
 */
export async function* backupPieces(
  deps: BackupSourceDeps,
  signal: AbortSignal,
): AsyncGenerator<BackupPiece, void, undefined> {
  const listeners = await listenersOfAll(deps, signal);
  const basis = await findBasis(deps, signal);
  // No `await` from here until `header` and `membership` are built: index, members and objects must be from the same
  // moment.
  const status = deps.group.status();
  const store = deps.store.save();
  const { version } = deps.store;
  const { nodeId, clusterId } = deps.identity.current().peer;
  const cluster = store.clusters.find(({ id }) => id === clusterId);
  if (cluster === undefined) {
    const text = 'this manager has not received the state of the cluster yet: ask another one';
    throw refusal(text);
  }
  const header = create(BackupHeaderSchema, {
    clusterId,
    index: version > status.appliedIndex ? version : status.appliedIndex,
    term: status.term,
    created: timestampFromMs(deps.clock.nowMs()),
    rootCaDigest: cluster.rootCa?.caCertHash ?? '',
    basis,
    nodeId,
    version: deps.version,
    listeners,
  });
  const membership = create(ClusterSnapshotSchema, {
    members: status.members.map(({ raftId, nodeId, addr }) => ({ raftId, nodeId, addr })),
    removed: [...status.removed],
  });
  deps.log.info({ 'raft.index': header.index.toString(), basis: BackupBasis[basis] }, 'sending a backup');
  yield* encodePieces({ header, membership, store }, deps, signal);
}

async function listenersOfAll(deps: BackupSourceDeps, signal: AbortSignal): Promise<ManagerListeners[]> {
  if (deps.listeners === undefined) return [];
  const { memberId, members } = deps.group.status();
  const others = members.filter(({ raftId }) => raftId !== memberId);
  const answers = await Promise.all(others.map((member) => askMember(member, deps, signal)));
  return [deps.listeners, ...answers.flatMap(({ examination }) => examination?.listeners ?? [])];
}

async function findBasis(deps: BackupSourceDeps, signal: AbortSignal): Promise<BackupBasis> {
  const status = deps.group.status();
  if (status.isLeading) return (await isConfirmed(deps, signal)) ? BackupBasis.LEADER : BackupBasis.NO_LEADER;
  if (status.leaderId === 0n || status.hasLostQuorum) return BackupBasis.NO_LEADER;
  const committed = await askLeader(deps, signal);
  const target = committed ?? status.committedIndex;
  const isThere = await hasApplied(target, deps, signal);
  return committed !== undefined && isThere ? BackupBasis.CAUGHT_UP : BackupBasis.UNCONFIRMED;
}

/** Whether a quorum still follows this leader. */
async function isConfirmed({ group, clock, log }: BackupSourceDeps, signal: AbortSignal): Promise<boolean> {
  try {
    await within(clock, CATCH_UP_TIMEOUT_MS, signal, (limited) => group.readBarrier(limited));
    return true;
  } catch (error) {
    signal.throwIfAborted();
    log.warn({ error: errorText(error) }, 'no quorum answers: the backup may miss the newest changes');
    return false;
  }
}

/** The leader's committed index; undefined if it does not report one. */
async function askLeader(deps: BackupSourceDeps, signal: AbortSignal): Promise<bigint | undefined> {
  const { leaderId, members } = deps.group.status();
  const leader = members.find(({ raftId }) => raftId === leaderId);
  if (leader === undefined || leader.program === 'stock') return undefined;
  using channel = dialManager(deps, leader.addr);
  try {
    const options = { signal, timeoutMs: ASK_TIMEOUT_MS };
    const { self } = await createClient(Operator, channel).examine({ askMembers: false }, options);
    return self?.role === 'leader' ? self.committedIndex : undefined;
  } catch (error) {
    signal.throwIfAborted();
    deps.log.warn(
      { addr: leader.addr, error: errorText(error) },
      'cannot ask the leader for its newest entry: the backup may miss the newest changes',
    );
    return undefined;
  }
}

/** Waits until this member has applied an index. Returns false when that takes too long. */
async function hasApplied(index: bigint, { group, clock }: BackupSourceDeps, signal: AbortSignal): Promise<boolean> {
  const untilMs = clock.monotonicMs() + CATCH_UP_TIMEOUT_MS;
  const wakeUp = new WakeUp();
  using _listening = group.subscribe(() => wakeUp.notify());
  while (group.status().appliedIndex < index) {
    if (clock.monotonicMs() >= untilMs) return false;
    // The group need not announce every applied entry, so check again regularly.
    await wakeUp.waitUntil(clock, Math.min(untilMs, clock.monotonicMs() + 20), signal);
  }
  return true;
}
