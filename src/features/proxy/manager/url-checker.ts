import { create, UrlOrderSchema, type ReportUrlsRequest } from '../../../api/index.js';
import { backOffMs, newId, runTogether, WakeUp, type Clock, type Random } from '../../../base/index.js';
import { AwaitedReports, type AgentRequests } from '../../../manager/agent-requests/index.js';
import { ANSWER_TIMEOUT_MS, isServerError, ORDERS_MAX } from '../model/url-checks.js';
import type { Answer } from './site-rules.js';
import type { WatchedSite } from './watched-site.js';

/** Each order starts a process in a proxy's container, which sends its requests at the same time. */
const TARGETS_PER_ORDER_MAX = 25;

const REPORT_TIMEOUT_MS = ANSWER_TIMEOUT_MS + 5_000;

const BACK_OFF = {
  awaited: { factorMs: 250, maxMs: 2_000 },
  background: { factorMs: 5_000, maxMs: 15_000 },
};

type Lane = keyof typeof ORDERS_MAX;

interface Entry {
  readonly target: NonNullable<WatchedSite['target']>;
  answer?: Answer;
  /** Set while it waits for an order. */
  lane?: Lane | undefined;
  isUnderWay?: boolean;
  askedMs: number;
  nodeId?: string;
  /** Checks since the result last changed, or since the start of a wait. */
  attempts: number;
}

export interface CheckerDeps {
  readonly clock: Clock;
  readonly random: Random;
  readonly agents: Pick<AgentRequests, 'listener'>;
  /** The nodes whose proxies serve the current routes. */
  readonly nodeIds: () => readonly string[];
}

/** Has the proxies request URLs, and remembers the last answers. Callers repeat their demand until they have an answer. */
export class UrlChecker {
  readonly #entries = new Map<string, Entry>();
  readonly #reports = new AwaitedReports<readonly number[]>();
  readonly #wakeUps = new Set<WakeUp>();

  constructor(
    private readonly deps: CheckerDeps,
    private readonly onAnswer: () => void,
  ) {}

  answerOf(site: WatchedSite): Answer | undefined {
    return this.#entryOf(site)?.answer;
  }

  /**
   * Queues a check, unless the last one was too recent.
   * @param awaitedSinceMs when a deployment or a restore began to wait for it.
   */
  request(site: WatchedSite, awaitedSinceMs?: number): void {
    if (site.target === undefined) return;
    const entry: Entry = this.#entryOf(site) ?? { target: site.target, askedMs: -Infinity, attempts: 0 };
    this.#entries.set(site.id, entry);
    const lane = awaitedSinceMs === undefined ? 'background' : 'awaited';
    const isFirst = entry.askedMs < (awaitedSinceMs ?? -Infinity);
    const isDue = this.deps.clock.monotonicMs() - entry.askedMs >= backOffMs(entry.attempts, BACK_OFF[lane]);
    if (isFirst) entry.attempts = 0;
    else if (entry.isUnderWay === true || !isDue) return;
    if (entry.lane !== 'awaited') entry.lane = lane;
    for (const wakeUp of this.#wakeUps) wakeUp.notify();
  }

  keepOnly(ids: ReadonlySet<string>): void {
    for (const id of this.#entries.keys()) if (!ids.has(id)) this.#entries.delete(id);
  }

  take(nodeId: string, { orderId, statuses }: ReportUrlsRequest): void {
    this.#reports.take(nodeId, orderId, statuses);
  }

  async run(signal: AbortSignal): Promise<void> {
    const loops = (['awaited', 'background'] as const).flatMap((lane) =>
      Array.from({ length: ORDERS_MAX[lane] }, () => (inner: AbortSignal) => this.#keepOrdering(lane, inner)),
    );
    try {
      await runTogether(signal, loops);
    } finally {
      for (const kept of [this.#entries, this.#wakeUps]) kept.clear();
    }
  }

  #entryOf({ id, target }: WatchedSite): Entry | undefined {
    const entry = this.#entries.get(id);
    return entry?.target.url === target?.url && entry?.target.backend === target?.backend ? entry : undefined;
  }

  async #keepOrdering(lane: Lane, signal: AbortSignal): Promise<void> {
    const wakeUp = new WakeUp();
    this.#wakeUps.add(wakeUp);
    for (;;) if (!(await this.#order(lane, signal))) await wakeUp.wait(signal);
  }

  /** Returns false if there is nothing to check, or no node to do it. */
  async #order(lane: Lane, signal: AbortSignal): Promise<boolean> {
    const { clock, random, agents, nodeIds } = this.deps;
    const entries = [...this.#entries.values()]
      .filter((entry) => entry.lane === lane)
      .sort((a, b) => a.askedMs - b.askedMs || 0)
      .slice(0, TARGETS_PER_ORDER_MAX);
    if (entries.length === 0) return false;
    const listeners = nodeIds().flatMap((id) => agents.listener(id, 'checksUrls') ?? []);
    // Nodes take turns, so that one with a broken network cannot fail a URL by itself.
    const listener =
      listeners[(listeners.findIndex(({ nodeId }) => nodeId === entries[0]?.nodeId) + 1) % listeners.length];
    if (listener === undefined) return false;
    const askedMs = clock.monotonicMs();
    for (const entry of entries)
      Object.assign(entry, { lane: undefined, isUnderWay: true, askedMs, nodeId: listener.nodeId });
    const value = create(UrlOrderSchema, { id: newId(random), targets: entries.map(({ target }) => target) });
    const question = {
      id: value.id,
      request: { case: 'urlOrder', value } as const,
      timeoutMs: REPORT_TIMEOUT_MS,
      canStillCome: () => agents.listener(listener.nodeId, 'checksUrls') === listener,
    };
    const statuses = await this.#reports.ask(listener, question, clock, signal);
    for (const [at, entry] of entries.entries()) if (entry.askedMs === askedMs) this.#note(entry, statuses?.[at] ?? 0);
    return true;
  }

  #note(entry: Entry, status: number): void {
    const { answer: before, askedMs } = entry;
    entry.isUnderWay = false;
    entry.attempts++;
    if (status === 0) return;
    const isSame = before !== undefined && isServerError(before.status) === isServerError(status);
    entry.answer = { status, askedMs, sinceMs: isSame ? before.sinceMs : askedMs };
    if (!isSame) entry.attempts = 1;
    this.onAnswer();
  }
}
