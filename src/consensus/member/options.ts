import type { RaftMember } from '../../api/index.js';
import { Code, SwarmError } from '../../base/index.js';
import { checkTiming, type Timing, type TimingOptions } from './timing.js';

/** Entries applied between two snapshots. Source: SwarmKit. */
const SNAPSHOT_INTERVAL_ENTRIES = 10_000;

/** Size of the entries after which a snapshot is due however few they are, in bytes. */
const SNAPSHOT_INTERVAL_BYTES = 32 * 2 ** 20;

/** Entries kept in the log after a snapshot, for followers that lag behind. Source: SwarmKit. */
const KEPT_ENTRIES = 500;

/** Maximum size of the entries kept in memory for followers, in bytes. No active follower lags that far behind. */
const MEMORY_BYTES_MAX = 64 * 2 ** 20;

/** How a member without a log starts. A member with a log continues from it and ignores this. */
export type RaftStart =
  | { readonly kind: 'bootstrap' }
  | {
      readonly kind: 'join';
      /** The id that the leader assigned. */
      readonly raftId: bigint;
      /** The members that the leader named, for the first contact. */
      readonly members: readonly RaftMember[];
    };

export interface RaftNodeOptions extends TimingOptions {
  /** The node's state directory (absolute); the log lives in `raft` below it. */
  readonly stateDir: string;
  /** Id of the node in the cluster. A log that belongs to another node is refused. */
  readonly nodeId: string;
  /**
   * Address at which other managers reach this one (`host:port`), recorded in the membership. Without a host, the
   * recorded address stays.
   */
  readonly addr: string;
  /** How a member without a log starts. Called once, after the directory is locked. Default: bootstrap. */
  readonly start?: (signal: AbortSignal) => Promise<RaftStart>;
  /**
   * Called before the start of a member whose recorded address differs from {@link addr}. A rejection aborts the start.
   * Default: no check.
   */
  readonly leaveAddress?: (recorded: string, signal: AbortSignal) => Promise<void>;
  /**
   * Continues alone with this member's state, and removes all other members. For use when the quorum is permanently
   * lost.
   */
  readonly forceNewCluster?: boolean;
  /** Entries between snapshots until the cluster object sets it; 0 = no limit. Default 10,000. */
  readonly snapshotIntervalEntries?: number;
  /** Size of the entries between snapshots of a small state, in bytes. Default 32 MiB. */
  readonly snapshotIntervalBytes?: number;
  /** Entries kept for slow followers until the cluster object sets it. Default 500. */
  readonly keptEntries?: number;
  /** Snapshots kept besides the newest until the cluster object sets it. Default 0. */
  readonly keptSnapshots?: number;
  /**
   * Maximum size of the entries kept in memory for followers, in bytes. Followers that need older ones get a snapshot.
   * Default 64 MiB.
   */
  readonly memoryBytesMax?: number;
  /** Size at which a segment of the log ends, in bytes. Default 16 MiB. */
  readonly segmentBytesMax?: number;
  /** Zeros written ahead in a segment, in bytes. Default 1 MiB. */
  readonly growthBytes?: number;
}

/** When snapshots are made, and what is kept besides them. */
export interface SnapshotPolicy {
  readonly intervalEntries: bigint;
  readonly keptEntries: bigint;
  readonly keptSnapshots: bigint;
}

/** The checked options with their defaults, except those of the log itself. */
export interface CheckedOptions {
  readonly policy: SnapshotPolicy;
  readonly timing: Timing;
  readonly memoryBytesMax: number;
  readonly snapshotIntervalBytes: number;
}

/** Checks the options. @throws SwarmError InvalidArgument naming the option. */
export function checkOptions(options: RaftNodeOptions): CheckedOptions {
  if (!options.stateDir.startsWith('/')) throw invalid('stateDir', 'an absolute path');
  if (options.nodeId === '') throw invalid('nodeId', 'not empty');
  const policy = {
    intervalEntries: checkCount(
      'snapshotIntervalEntries',
      options.snapshotIntervalEntries ?? SNAPSHOT_INTERVAL_ENTRIES,
    ),
    keptEntries: checkCount('keptEntries', options.keptEntries ?? KEPT_ENTRIES),
    keptSnapshots: checkCount('keptSnapshots', options.keptSnapshots ?? 0),
  };
  const memoryBytesMax = Number(checkCount('memoryBytesMax', options.memoryBytesMax ?? MEMORY_BYTES_MAX));
  const snapshotIntervalBytes = Number(
    checkCount('snapshotIntervalBytes', options.snapshotIntervalBytes ?? SNAPSHOT_INTERVAL_BYTES),
  );
  return { policy, timing: checkTiming(options), memoryBytesMax, snapshotIntervalBytes };
}

function checkCount(name: string, value: number): bigint {
  if (!Number.isSafeInteger(value) || value < 0) throw invalid(name, 'a whole number, 0 or more');
  return BigInt(value);
}

function invalid(name: string, allowed: string): SwarmError {
  return new SwarmError(Code.INVALID_ARGUMENT, `${name}: must be ${allowed}`);
}
