import type { Clock, Logger } from '../../base/index.js';
import type { RaftId } from '../../raft/index.js';
import type { RpcNetwork, TlsIdentitySource } from '../../rpc/index.js';

export const TRANSPORT_DEFAULTS = {
  /** Messages that may wait for one member; further ones are dropped. Source: SwarmKit. */
  queueMessagesMax: 4_096,
  /** Timeout of one batch, message or piece of a snapshot. Source: SwarmKit. */
  sendTimeoutMs: 2_000,
  /** Timeout of the answer to a complete snapshot. */
  snapshotReplyTimeoutMs: 10_000,
  /** Approximate size of a batch between our managers, which takes some milliseconds to encode. */
  batchBytesMax: 512 * 1024,
  /** Size of a snapshot's pieces. At this size, 2 Mbit/s suffice to meet the send timeout. Servers accept 4 MiB. */
  snapshotChunkBytes: 512 * 1024,
  /** Maximum number of snapshot bytes in flight, to all members together. */
  snapshotBytesInFlight: 2 * 1024 * 1024,
  /** Pause after the first failed attempt to reach a member. Doubles with each further one. */
  backOffMsMin: 100,
  /** The longest such pause. SwarmKit: 8 s; but a leader without a quorum steps down after 10 s. */
  backOffMsMax: 1_000,
  /** Period of the checks that a member is still there. */
  probePeriodMs: 2_000,
  /** How long the connection to a former member or address may stay open. Source: SwarmKit. */
  retireMs: 8_000,
};

/** Overrides of the defaults, for tests. */
export type TransportOptions = Partial<typeof TRANSPORT_DEFAULTS>;

export interface TransportDeps {
  readonly network: RpcNetwork;
  readonly identity: TlsIdentitySource;
  readonly clock: Clock;
  readonly log: Logger;
  /** Id of this member, sent to our managers; 0 before it is known. */
  readonly memberId: () => RaftId;
  /** This member's current address, sent to our managers. Not sent if absent. */
  readonly addr?: () => string;
}
