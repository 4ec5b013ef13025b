import { create, UrlOrderSchema, type ReportUrlsRequest } from '../../../api/index.js';
import { backOffMs, newId, runTogether, WakeUp, type Clock, type Random } from '../../../base/index.js';
import { AwaitedReports, type AgentRequests } from '../../../manager/agent-requests/index.js';
import { ANSWER_TIMEOUT_MS, isServerError, BATCHES_MAX } from '../model/url-checks.js';
import type { Answer } from './site-rules.js';
import type { WatchedSite } from './watched-site.js';

/**
 * The most URLs in one batch. Each batch is one exec in a proxy's container, which sends all its requests in parallel.
 */
const BATCH_SIZE_MAX = 25;

const REPORT_TIMEOUT_MS = ANSWER_TIMEOUT_MS + 5_000;

const BACK_OFF = {
  awaited: { factorMs: 250, maxMs: 2_000 },
  background: { factorMs: 5_000, maxMs: 15_000 },
};

/** `awaited` holds the checks for which a deployment or a restore waits, and `background` all others. */
type Queue = keyof typeof BATCHES_MAX;

interface Entry {
  readonly target: NonNullable<WatchedSite['target']>;
  answer?: Answer;
  /** Set while the check waits for a batch. */
  queue?: Queue | undefined;
  isInProgress?: boolean;
  askedMs: number;
  /** The node that sent the last check. */
  nodeId?: string;
  /** The number of checks since the result last changed, or since a deployment began to wait. It sets the back-off. */
  attempts: number;
}

export interface CheckerDeps {
  readonly clock: Clock;
  readonly random: Random;
  readonly agents: Pick<AgentRequests, 'listener'>;
  /** The nodes whose proxies serve the current routes. */
  readonly nodeIds: () => readonly string[];
}

/**
 * Asks the nodes' proxies to check URLs, in batches, and remembers the last answers. Callers repeat {@link request}
 * until {@link answerOf} has an answer.
 */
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
    const queue = awaitedSinceMs === undefined ? 'background' : 'awaited';
    const isFirstOfWait = entry.askedMs < (awaitedSinceMs ?? -Infinity);
    const isDue = this.deps.clock.monotonicMs() - entry.askedMs >= backOffMs(entry.attempts, BACK_OFF[queue]);
    if (isFirstOfWait) entry.attempts = 0;
    else if (entry.isInProgress === true || !isDue) return;
    if (entry.queue !== 'awaited') entry.queue = queue;
    for (const wakeUp of this.#wakeUps) wakeUp.notify();
  }

  keepOnly(ids: ReadonlySet<string>): void {
    for (const id of this.#entries.keys()) if (!ids.has(id)) this.#entries.delete(id);
  }

  /** Takes a node's report about a batch. */
  take(nodeId: string, { orderId, statuses }: ReportUrlsRequest): void {
    this.#reports.take(nodeId, orderId, statuses);
  }

  async run(signal: AbortSignal): Promise<void> {
    const loops = (['awaited', 'background'] as const).flatMap((queue) =>
      Array.from({ length: BATCHES_MAX[queue] }, () => (inner: AbortSignal) => this.#keepSending(queue, inner)),
    );
    try {
      await runTogether(signal, loops);
    } finally {
      for (const kept of [this.#entries, this.#wakeUps]) kept.clear();
    }
  }

  /** The site's entry, unless its URL or its backend has changed since. */
  #entryOf({ id, target }: WatchedSite): Entry | undefined {
    const entry = this.#entries.get(id);
    return entry?.target.url === target?.url && entry?.target.backend === target?.backend ? entry : undefined;
  }

  async #keepSending(queue: Queue, signal: AbortSignal): Promise<void> {
    const wakeUp = new WakeUp();
    this.#wakeUps.add(wakeUp);
    for (;;) if (!(await this.#sendBatch(queue, signal))) await wakeUp.wait(signal);
  }

  /**
   * Sends the queue's oldest checks to a node, and waits for the report. Returns false if there are none, or no node
   * can send them.
   */
  async #sendBatch(queue: Queue, signal: AbortSignal): Promise<boolean> {
    const { clock, random, agents, nodeIds } = this.deps;
    const entries = [...this.#entries.values()]
      .filter((entry) => entry.queue === queue)
      .sort((a, b) => a.askedMs - b.askedMs || 0)
      .slice(0, BATCH_SIZE_MAX);
    if (entries.length === 0) return false;
    const listeners = nodeIds().flatMap((id) => agents.listener(id, 'checksUrls') ?? []);
    // Nodes take turns, so that a single node with a broken network cannot make a URL count as failing.
    const previous = listeners.findIndex(({ nodeId }) => nodeId === entries[0]?.nodeId);
    const listener = listeners[(previous + 1) % listeners.length];
    if (listener === undefined) return false;
    const askedMs = clock.monotonicMs();
    for (const entry of entries)
      Object.assign(entry, { queue: undefined, isInProgress: true, askedMs, nodeId: listener.nodeId });
    const value = create(UrlOrderSchema, { id: newId(random), targets: entries.map(({ target }) => target) });
    const question = {
      id: value.id,
      request: { case: 'urlOrder', value } as const,
      timeoutMs: REPORT_TIMEOUT_MS,
      canStillCome: () => agents.listener(listener.nodeId, 'checksUrls') === listener,
    };
    const statuses = await this.#reports.ask(listener, question, clock, signal);
    for (const [at, entry] of entries.entries())
      if (entry.askedMs === askedMs) this.#recordStatus(entry, statuses?.[at] ?? 0);
    return true;
  }

  /**
   * Records the result of a check. A `status` of 0 means that the proxy could not send it; the last answer then stays.
   */
  #recordStatus(entry: Entry, status: number): void {
    const { answer: before, askedMs } = entry;
    entry.isInProgress = false;
    entry.attempts++;
    if (status === 0) return;
    const isSame = before !== undefined && isServerError(before.status) === isServerError(status);
    const failures = (before?.failures ?? 0) + Number(!isSame && isServerError(status));
    entry.answer = { status, askedMs, sinceMs: isSame ? before.sinceMs : askedMs, failures };
    if (!isSame) entry.attempts = 1;
    this.onAnswer();
  }
}
