import type { Clock, Logger } from '../../base/index.js';
import type { GroupStatus } from '../../consensus/group/index.js';
import { TABLE_NAMES, type Proposer, type Store } from '../../store/index.js';
import { MetricsCollector } from './collector.js';
import { FINE_SECONDS, Histogram } from './histogram.js';
import { gauge, type Reading } from './reading.js';
import { RpcMetrics } from './rpc-metrics.js';

/** Figures that are read from a manager on request. */
export interface ManagerFigures {
  readonly group: GroupStatus;
  readonly proposalsWaiting: number;
  /** Number of agent sessions, if this manager leads. */
  readonly sessions: number;
  /** Open streams of the Watch service. */
  readonly watchers: number;
  /** Number of this manager's automatic actions, by kind. */
  readonly acts?: ReadonlyMap<string, number>;
}

/** All metrics of a manager: those of SwarmKit under its names, and further ones that operators need. */
export class ManagerMetrics {
  readonly rpc: RpcMetrics;
  /** From a task's creation until it runs. */
  readonly schedulingDelay = new Histogram(
    'swarm_dispatcher_scheduling_delay_seconds',
    'Scheduling delay is the time a task takes to go from NEW to RUNNING state.',
  );
  /** From the assignment of a task until its node first reports on it. */
  readonly assignmentLag = new Histogram(
    'swarm_dispatcher_assignment_lag_seconds',
    'The time from the assignment of a task until its node first reports on it.',
  );
  readonly snapshots = new Histogram('swarm_raft_snapshot_latency_seconds', 'Raft snapshot create latency.');
  readonly syncs = new Histogram(
    'swarm_raft_sync_seconds',
    'How long the disk takes to make writes of the log durable.',
    {},
    FINE_SECONDS,
  );
  /** Durations of the store's transactions. */
  readonly storeMeter = {
    write: new Histogram('swarm_store_write_tx_latency_seconds', 'Raft store write tx latency.'),
    read: new Histogram('swarm_store_read_tx_latency_seconds', 'Raft store read tx latency.'),
    batch: new Histogram('swarm_store_batch_latency_seconds', 'Raft store batch latency.'),
  };
  readonly #transactions = new Histogram('swarm_raft_transaction_latency_seconds', 'Raft transaction latency.');
  readonly #clock: Clock;
  #collector: MetricsCollector | undefined;

  constructor(deps: { readonly clock: Clock }) {
    this.#clock = deps.clock;
    this.rpc = new RpcMetrics(deps);
  }

  /** Creates the component that counts objects while this manager leads. */
  collector(deps: { readonly store: Store; readonly log: Logger }): MetricsCollector {
    this.#collector = new MetricsCollector({ ...deps, clock: this.#clock, assignmentLag: this.assignmentLag });
    return this.#collector;
  }

  /** Wraps the proposer, and times each proposal until it is committed. */
  timed(proposer: Proposer): Proposer {
    return {
      headIndex: () => proposer.headIndex(),
      propose: (actions, outcome) => {
        const startedMs = this.#clock.monotonicMs();
        proposer.propose(actions, {
          committed: (index) => {
            this.#transactions.observe(this.#clock.monotonicMs() - startedMs);
            outcome.committed(index);
          },
          lost: (error) => outcome.lost(error),
        });
      },
    };
  }

  readings(figures: ManagerFigures, store: Store): readonly Reading[] {
    const histograms = [
      this.schedulingDelay,
      this.assignmentLag,
      this.#transactions,
      this.snapshots,
      this.syncs,
      ...Object.values(this.storeMeter),
    ];
    return [
      ...(this.#collector?.readings() ?? []),
      ...histograms.flatMap((histogram) => histogram.readings()),
      ...groupReadings(figures),
      ...storeReadings(store),
      gauge('swarm_dispatcher_sessions', 'Sessions of agents with this manager.', figures.sessions),
      gauge('swarm_watch_streams', 'Open streams of the Watch service of this manager.', figures.watchers),
      ...[...(figures.acts ?? [])].map(([kind, value]) => ({
        name: 'swarm_automatic_acts_total',
        help: 'Automatic actions of this manager that labels have requested.',
        labels: { kind },
        value,
        type: 'counter' as const,
      })),
      ...this.rpc.readings(),
    ];
  }
}

function groupReadings({ group, proposalsWaiting }: ManagerFigures): readonly Reading[] {
  const { members } = group;
  const reachable = members.filter((member) => member.reachable).length;
  return [
    gauge('swarm_raft_term', 'The term of this manager.', Number(group.term)),
    gauge('swarm_raft_has_leader', 'Whether this manager knows of a leader.', group.leaderId === 0n ? 0 : 1),
    gauge('swarm_raft_members', 'Managers of the swarm.', members.length),
    gauge(
      'swarm_raft_members_reachable',
      'Managers that this one has heard from recently, itself included.',
      reachable,
    ),
    gauge('swarm_raft_last_index', 'The newest entry of the log of this manager.', Number(group.lastIndex)),
    gauge('swarm_raft_committed_index', 'The newest entry known to be committed.', Number(group.committedIndex)),
    gauge('swarm_raft_applied_index', 'The newest entry that is part of the state.', Number(group.appliedIndex)),
    gauge('swarm_raft_snapshot_index', 'The log index of the newest snapshot.', Number(group.snapshotIndex)),
    gauge('swarm_raft_proposals_waiting', 'Proposals that wait to be committed.', proposalsWaiting),
  ];
}

function storeReadings(store: Store): readonly Reading[] {
  return store.view((tx) =>
    TABLE_NAMES.map((table) =>
      gauge('swarm_store_objects', 'Objects in the store of this manager.', tx.count(table), { table }),
    ),
  );
}
