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

const ABILITY = 'reportsUsage';

/** How long agents continue to report often after somebody last requested the data. */
const DEMAND_MS = 60_000;

/** A report of a node. */
export interface NodeReport {
  readonly usage: ReportUsageRequest;
  /** On the clock's `monotonicMs` scale. */
  readonly atMs: number;
}

/** The last start of a node's machine. */
export interface Boot {
  readonly id: string;
  readonly atMs: number;
}

interface UsageDeps extends KeepingDeps {
  readonly agents: AgentRequests;
  readonly store: Pick<Store, 'view'>;
}

/** Asks agents to report: seldom for the history, and often while somebody requests the current usage. */
export class UsageServer {
  readonly #deps: UsageDeps;
  readonly #history: UsageHistory;
  #reports = new WeakMap<Listener, NodeReport>();
  #boots = new Map<string, Boot>();
  #demandEndsMs = Number.NEGATIVE_INFINITY;
  /** What agents were told last. */
  #pace: ReportPace = { periodMs: 0, spreadMs: 0 };

  constructor(deps: UsageDeps) {
    this.#deps = deps;
    this.#history = new UsageHistory({ ...deps, isConnected: (nodeId) => this.#isConnected(nodeId) });
  }

  /** Keeps the history. Every manager runs this. */
  run(signal: AbortSignal): Promise<never> {
    this.#demand();
    return keepHistory(this.#history, this.#deps, signal);
  }

  service(): BoundService {
    return bindService(Usage, {
      listenDemand: (_request, context) => this.#deps.agents.listenTo(ABILITY, 'usageDemand', context),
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

  /** The newest report of each node's disk, also on followers. It does not make agents report more often. */
  disks(): ReadonlyMap<string, DiskUse> {
    return this.#history.disks();
  }

  lastMinute(): readonly Average[] {
    return this.#history.lastMinute();
  }

  /** Of the nodes that have reported since the last call, by their ids. */
  takeBoots(): ReadonlyMap<string, Boot> {
    const boots = this.#boots;
    this.#boots = new Map();
    return boots;
  }

  /** The newest report of each node that can report. Calling this keeps the agents reporting often. */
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
    // No timer is needed to slow agents down: the first report that comes too late does it.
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
