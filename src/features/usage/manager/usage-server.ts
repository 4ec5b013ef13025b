import {
  create,
  durationFromMs,
  msFromDuration,
  NodeUsageSchema,
  ReadUsageHistoryResponseSchema,
  ReadUsageResponseSchema,
  ReportUsageResponseSchema,
  Usage,
  UsageDemandSchema,
  type ReadUsageHistoryRequest,
  type ReadUsageHistoryResponse,
  type ReportUsageRequest,
} from '../../../api/index.js';
import { Code, invalid, SwarmError } from '../../../base/index.js';
import type { AgentRequests, Listener } from '../../../manager/agent-requests/index.js';
import { bindService, callingNode, type BoundService } from '../../../rpc/index.js';
import { by, type Store } from '../../../store/index.js';
import type { Average } from './hour.js';
import { keepHistory, type KeepingDeps } from './keep-history.js';
import { paceOf, type ReportPace } from './pace.js';
import { UsageHistory, type DiskUse } from './usage-history.js';

/** The name under which an agent tells the leader that it can report usage. */
const ABILITY = 'reportsUsage';

/** How long agents keep reporting at the fast pace after somebody has last read the current usage. */
const DEMAND_MS = 60_000;

/** A node's usage report, with the time of its arrival. */
export interface NodeReport {
  readonly usage: ReportUsageRequest;
  /** When the report arrived, on the monotonic clock. */
  readonly atMs: number;
}

/** The last boot of a node's machine: an id that changes with each boot, and its time on the wall clock. */
export interface Boot {
  readonly id: string;
  readonly atMs: number;
}

interface UsageDeps extends KeepingDeps {
  readonly agents: AgentRequests;
  readonly store: Pick<Store, 'view'>;
}

/**
 * Implements the gRPC service `Usage`. It tells agents how often to report, and collects their reports. Agents report
 * about once a minute for the history, and every few seconds while somebody reads the current usage.
 */
export class UsageServer {
  readonly #deps: UsageDeps;
  readonly #history: UsageHistory;
  #reports = new WeakMap<Listener, NodeReport>();
  #boots = new Map<string, Boot>();
  /** Until when agents should report at the fast pace, on the monotonic clock. */
  #demandEndsMs = Number.NEGATIVE_INFINITY;
  /** The pace that was last announced to the agents. */
  #pace: ReportPace = { periodMs: 0, spreadMs: 0 };

  constructor(deps: UsageDeps) {
    this.#deps = deps;
    this.#history = new UsageHistory({ ...deps, isConnected: (nodeId) => this.#isConnected(nodeId) });
  }

  /** Keeps the usage history of the last hour up to date. Every manager runs this, not only the leader. */
  run(signal: AbortSignal): Promise<never> {
    this.#demand();
    return keepHistory(this.#history, this.#deps, signal);
  }

  service(): BoundService {
    return bindService(Usage, {
      reportUsage: async (usage, context) => {
        this.#take(usage, callingNode(context));
        return create(ReportUsageResponseSchema);
      },
      readUsage: async () => {
        const nowMs = this.#deps.clock.monotonicMs();
        const nodes = [...this.look()].map(([nodeId, report]) =>
          create(NodeUsageSchema, {
            nodeId,
            ...(report === undefined ? {} : { ...fieldsOf(report.usage), age: durationFromMs(nowMs - report.atMs) }),
          }),
        );
        return create(ReadUsageResponseSchema, { nodes });
      },
      readUsageHistory: async (request) => this.#readHistory(request),
      copyUsageHistory: async ({ knownAge }) => this.#history.copy(msFromDuration(knownAge)),
    });
  }

  /** The latest disk usage of each node, by node id. It works on followers too, and does not speed up the reports. */
  disks(): ReadonlyMap<string, DiskUse> {
    return this.#history.disks();
  }

  /** The average usage of each node and service in the last complete minute. */
  lastMinute(): readonly Average[] {
    return this.#history.lastMinute();
  }

  /** Returns the last boot of each node that has reported since the previous call, by node id. */
  takeBoots(): ReadonlyMap<string, Boot> {
    const boots = this.#boots;
    this.#boots = new Map();
    return boots;
  }

  /**
   * Returns the current usage: the newest report of each connected node that can report, by node id. The report is
   * undefined until a fresh one has arrived. Each call makes the agents report at the fast pace for the next minute.
   */
  look(): ReadonlyMap<string, NodeReport | undefined> {
    const listeners = this.#deps.agents.listeners(ABILITY);
    const wasWanted = this.#isWanted;
    this.#demandEndsMs = this.#deps.clock.monotonicMs() + DEMAND_MS;
    if (!wasWanted) {
      this.#reports = new WeakMap();
      this.#demand();
    }
    return new Map(listeners.map((listener) => [listener.nodeId, this.#reports.get(listener)]));
  }

  #readHistory({ nodeId, serviceId }: ReadUsageHistoryRequest): ReadUsageHistoryResponse {
    if ((nodeId === '') === (serviceId === '')) {
      throw invalid('give exactly one of node_id and service_id');
    }
    const [table, id] = nodeId === '' ? (['service', serviceId] as const) : (['node', nodeId] as const);
    const nodeIds = this.#deps.store.view((tx) => {
      if (tx.get(table, id) === undefined) throw new SwarmError(Code.NOT_FOUND, `${table} ${id} not found`);
      return new Set(table === 'node' ? [id] : tx.find('task', by.service(id)).map((task) => task.nodeId));
    });
    const silentNodeIds = [...nodeIds].filter((node) => node !== '' && !this.#isConnected(node));
    return create(ReadUsageHistoryResponseSchema, { minutes: this.#history.of(id), silentNodeIds });
  }

  #take(usage: ReportUsageRequest, nodeId: string): void {
    // Recompute the pace with each report. That slows the agents down once nobody reads the usage any more, without a
    // timer.
    this.#demand();
    const listener = this.#deps.agents.listener(nodeId, ABILITY);
    if (listener === undefined) return;
    this.#history.takeReport(nodeId, usage, this.#pace.periodMs);
    const { bootId: id = '', uptimeSeconds = 0 } = usage.machine ?? {};
    const atMs = this.#deps.clock.nowMs() - 1_000 * uptimeSeconds;
    if (id !== '' && uptimeSeconds >= 0) this.#boots.set(nodeId, { id, atMs });
    if (this.#isWanted && !usage.isPast) this.#reports.set(listener, { usage, atMs: this.#deps.clock.monotonicMs() });
  }

  #isConnected(nodeId: string): boolean {
    return this.#deps.agents.listener(nodeId, ABILITY) !== undefined;
  }

  get #isWanted(): boolean {
    return this.#deps.clock.monotonicMs() < this.#demandEndsMs;
  }

  /** Announces the reporting pace to all agents, if it has changed. */
  #demand(): void {
    const nodes = this.#deps.store.view((tx) => tx.count('node'));
    const { periodMs, spreadMs } = paceOf(nodes, this.#isWanted);
    if (periodMs === this.#pace.periodMs && spreadMs === this.#pace.spreadMs) return;
    this.#pace = { periodMs, spreadMs };
    const value = create(UsageDemandSchema, { period: durationFromMs(periodMs), spread: durationFromMs(spreadMs) });
    this.#deps.agents.announce(ABILITY, { case: 'usageDemand', value });
  }
}

function fieldsOf({ machine, tasks }: ReportUsageRequest) {
  return machine === undefined ? { tasks } : { machine, tasks };
}
