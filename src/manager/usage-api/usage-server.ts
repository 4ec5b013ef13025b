import {
  create,
  callingNode,
  bindService,
  durationFromMs,
  NodeUsageSchema,
  ReadUsageResponseSchema,
  ReportUsageResponseSchema,
  Usage,
  UsageDemandSchema,
  type BoundService,
  type ReportUsageRequest,
} from '../../api/index.js';
import type { Clock } from '../../base/index.js';
import type { AgentRequests, Listener } from '../agent-requests/index.js';

const ABILITY = 'reportsUsage';

/** How long agents continue to report after somebody last requested the data. */
const DEMAND_MS = 60_000;

/** Time between two reports of a node; longer if many nodes report. */
const PERIOD_MS = 5_000;
const REPORTS_PER_SECOND_MAX = 200;

/** A report of a node. */
export interface NodeReport {
  readonly usage: ReportUsageRequest;
  /** On the clock's `monotonicMs` scale. */
  readonly atMs: number;
}

/** Asks agents to measure while somebody requests the data, and keeps the newest report of each in memory. */
export class UsageServer {
  readonly #clock: Clock;
  readonly #agents: AgentRequests;
  #reports = new WeakMap<Listener, NodeReport>();
  #demandEndsMs = Number.NEGATIVE_INFINITY;
  /** Whether agents were told to report, and not to stop since. */
  #isDemanded = false;

  constructor(deps: { readonly clock: Clock; readonly agents: AgentRequests }) {
    this.#clock = deps.clock;
    this.#agents = deps.agents;
  }

  service(): BoundService {
    return bindService(Usage, {
      listenDemand: (_request, context) => this.#agents.listenTo('usageDemand', context),
      reportUsage: async (usage, context) => {
        this.#take(usage, callingNode(context));
        return create(ReportUsageResponseSchema);
      },
      readUsage: async () => {
        const nowMs = this.#clock.monotonicMs();
        const nodes = [...this.look()].map(([nodeId, report]) =>
          create(NodeUsageSchema, {
            nodeId,
            ...(report === undefined ? {} : { ...fieldsOf(report.usage), age: durationFromMs(nowMs - report.atMs) }),
          }),
        );
        return create(ReadUsageResponseSchema, { nodes });
      },
    });
  }

  /** The newest report of each node that can report. Calling this keeps the agents reporting. */
  look(): ReadonlyMap<string, NodeReport | undefined> {
    const listeners = this.#agents.listeners(ABILITY);
    const wasWanted = this.#isWanted;
    this.#demandEndsMs = this.#clock.monotonicMs() + DEMAND_MS;
    if (!wasWanted) {
      this.#reports = new WeakMap();
      this.#demand(Math.max(PERIOD_MS, (listeners.length / REPORTS_PER_SECOND_MAX) * 1_000));
    }
    return new Map(listeners.map((listener) => [listener.nodeId, this.#reports.get(listener)]));
  }

  #take(usage: ReportUsageRequest, nodeId: string): void {
    // No timer is needed to end the demand: the first report that comes too late does it.
    if (!this.#isWanted) {
      if (this.#isDemanded) this.#demand(undefined);
      return;
    }
    const listener = this.#agents.listener(nodeId, ABILITY);
    if (listener !== undefined) this.#reports.set(listener, { usage, atMs: this.#clock.monotonicMs() });
  }

  get #isWanted(): boolean {
    return this.#clock.monotonicMs() < this.#demandEndsMs;
  }

  #demand(periodMs: number | undefined): void {
    this.#isDemanded = periodMs !== undefined;
    const period = periodMs === undefined ? {} : { period: durationFromMs(periodMs) };
    this.#agents.announce(ABILITY, { case: 'usageDemand', value: create(UsageDemandSchema, period) });
  }
}

function fieldsOf({ machine, tasks }: ReportUsageRequest) {
  return machine === undefined ? { tasks } : { machine, tasks };
}
