import type { RequestToAgent } from '../../api/index.js';
import { WakeUp, type Clock } from '../../base/index.js';
import type { Listener } from './agent-requests.js';

/** Period between checks that a report can still come. */
const CHECK_MS = 1_000;

interface Question {
  /** The request's id, which the agent repeats in its report. */
  readonly id: string;
  readonly request: RequestToAgent;
  readonly timeoutMs: number;
  readonly canStillCome?: () => boolean;
}

interface Wait<Report> {
  readonly wakeUp: WakeUp;
  report?: Report;
}

/** Pairs requests with the reports that agents send in a call of their own. */
export class AwaitedReports<Report> {
  /** By the ids of node and request, so that no other node can answer. */
  readonly #awaited = new Map<string, Wait<Report>>();

  /** Sends the request and waits for its report. Undefined if none comes. */
  async ask(listener: Listener, question: Question, clock: Clock, signal: AbortSignal): Promise<Report | undefined> {
    signal.throwIfAborted();
    const { id, request, timeoutMs, canStillCome = () => true } = question;
    const key = `${listener.nodeId} ${id}`;
    const untilMs = clock.monotonicMs() + timeoutMs;
    const wait: Wait<Report> = { wakeUp: new WakeUp() };
    this.#awaited.set(key, wait);
    try {
      listener.requests.push({ request });
      while (wait.report === undefined && clock.monotonicMs() < untilMs && canStillCome()) {
        await wait.wakeUp.waitUntil(clock, Math.min(untilMs, clock.monotonicMs() + CHECK_MS), signal);
      }
      return wait.report;
    } finally {
      this.#awaited.delete(key);
    }
  }

  take(nodeId: string, id: string, report: Report): void {
    const wait = this.#awaited.get(`${nodeId} ${id}`);
    if (wait === undefined) return;
    wait.report = report;
    wait.wakeUp.notify();
  }
}
