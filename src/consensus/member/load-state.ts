import { Code, isSwarmError, type Clock, type Disk, type Logger, type Random } from '../../base/index.js';
import {
  type EntryCipher,
  damaged,
  listSegments,
  removeTemporaryFiles,
  segmentPath,
  SegmentLog,
  listSnapshots,
  readSnapshot,
  type SnapshotContents,
  type SnapshotName,
} from '../log/index.js';
import type { RaftNodeOptions } from './options.js';

export interface LogDeps {
  readonly disk: Disk;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
  readonly cipher: EntryCipher;
  /** Receives the duration of each snapshot, in milliseconds. */
  readonly snapshotMade?: (durationMs: number) => void;
}

export interface StateDirectories {
  readonly raft: string;
  readonly wal: string;
  readonly snapshots: string;
}

/** The directories below a node's state directory. */
export function stateDirectories(stateDir: string): StateDirectories {
  return { raft: `${stateDir}/raft`, wal: `${stateDir}/raft/wal`, snapshots: `${stateDir}/raft/snap` };
}

/** Location of the files, and how the log grows. */
export type LoadOptions = Pick<RaftNodeOptions, 'stateDir' | 'segmentBytesMax' | 'growthBytes'>;

/** The loaded state of a member. Its log continues the snapshot. */
export interface LoadedState {
  readonly log: SegmentLog;
  readonly snapshot: { readonly name: SnapshotName; readonly contents: SnapshotContents } | undefined;
}

/**
 * Loads the newest intact snapshot and the log.
 * @returns undefined if this member has never had a log.
 * @throws SwarmError DataLoss when snapshot and log do not fit together.
 */
export async function loadState(
  options: LoadOptions,
  deps: LogDeps,
  signal: AbortSignal,
): Promise<LoadedState | undefined> {
  const { wal, snapshots } = stateDirectories(options.stateDir);
  const names = await listSnapshots(deps.disk, snapshots);
  if (names.length > 0 && (await listSegments(deps.disk, wal)).length === 0) {
    throw damaged(segmentPath(wal, 1n), 0, 'the log is missing, though there are snapshots of it');
  }
  const log = await SegmentLog.open(logOptions(options), deps);
  if (log === undefined) return undefined;
  try {
    const snapshot = await readNewest(names, log, deps, signal);
    await removeTemporaryFiles(deps.disk, snapshots);
    await connect(log, snapshot?.name, wal);
    return { log, snapshot };
  } catch (error) {
    await log.close();
    throw error;
  }
}

export function logOptions(options: LoadOptions): Parameters<typeof SegmentLog.open>[0] {
  const { segmentBytesMax, growthBytes } = options;
  return {
    directory: stateDirectories(options.stateDir).wal,
    ...(segmentBytesMax === undefined ? {} : { segmentBytesMax }),
    ...(growthBytes === undefined ? {} : { growthBytes }),
  };
}

/** Falls back to an older snapshot if the newest is damaged and the log goes back that far. */
async function readNewest(
  names: readonly SnapshotName[],
  log: SegmentLog,
  deps: LogDeps,
  signal: AbortSignal,
): Promise<LoadedState['snapshot']> {
  let firstError: unknown;
  for (const name of names) {
    if (name.index + 1n < log.firstIndex) break;
    try {
      return { name, contents: await readSnapshot(name.path, deps, signal) };
    } catch (error) {
      if (!isSwarmError(error, Code.DATA_LOSS)) throw error;
      firstError ??= error;
      deps.log.warn({ error: error.message }, 'a snapshot is damaged; trying an older one');
    }
  }
  if (log.firstIndex === 1n && firstError === undefined) return undefined;
  throw (
    firstError ??
    damaged(
      names[0]?.path ?? 'the snapshot',
      0,
      `no snapshot reaches to entry ${log.firstIndex - 1n}, where the log begins`,
    )
  );
}

/** Makes the log continue the snapshot, and checks that no committed entry is missing. */
async function connect(log: SegmentLog, snapshot: SnapshotName | undefined, directory: string): Promise<void> {
  const term = snapshot === undefined ? undefined : log.term(snapshot.index);
  if (snapshot !== undefined && (log.lastIndex < snapshot.index || (term !== undefined && term !== snapshot.term))) {
    // The process crashed after saving a snapshot from another member, but before resetting the log.
    const commit = log.hardState.commit > snapshot.index ? log.hardState.commit : snapshot.index;
    await log.reset(snapshot.index, snapshot.term, { ...log.hardState, commit });
  }
  // Hollow entries must reach neither followers nor watches.
  if (snapshot !== undefined && log.hollowIndex !== undefined && log.hollowIndex <= snapshot.index) {
    await log.compact(log.hollowIndex);
  }
  if (log.hardState.commit > log.lastIndex) {
    const { commit } = log.hardState;
    throw damaged(directory, 0, `entries ${log.lastIndex + 1n} to ${commit} were committed and are missing`);
  }
}
