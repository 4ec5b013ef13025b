import {
  create,
  isDown,
  LogOrderSchema,
  nodeName,
  type LogOrder,
  type LogPage,
  type Node,
  type ReportLogsRequest,
} from '../../../api/index.js';
import {
  Code,
  Handoff,
  isSwarmError,
  onAbort,
  pollUntil,
  SwarmError,
  within,
  type Clock,
  type Timer,
} from '../../../base/index.js';
import type { AgentRequests, Listener } from '../../../manager/agent-requests/index.js';
import { runsSwarmd } from '../../../specs/node-programs.js';

/** How long to wait for a node that has no session with this leader yet, as after an election. */
const SESSION_WAIT = { periodMs: 100, timeoutMs: 5_000 };

/** How long a node may be silent before a request fails. A working node sends several reports within this time. */
const SILENCE_MS = 15_000;

/** A search, or the removal of a stack's logs. The protocol calls it an order (`LogOrder`). */
export type NodeRequest = LogOrder['order'];

/** Sends requests about stored logs to nodes, and passes on the pages that they report. */
export class NodeRequests {
  /** The reports of open requests. The key includes the node's id, so that no other node can answer. */
  readonly #awaited = new Map<string, Handoff<ReportLogsRequest>>();
  #count = 0;

  constructor(private readonly deps: { readonly agents: AgentRequests; readonly clock: Clock }) {}

  /** Passes on a node's report. Resolves with true once the reader has taken it, and with false if the reader is gone. */
  async take(nodeId: string, report: ReportLogsRequest): Promise<boolean> {
    return this.#awaited.get(keyOf(nodeId, report.orderId))?.put(report) ?? false;
  }

  /**
   * Sends a request to a node, and yields the pages of its answer. There are none if the node stores no logs. Errors
   * contain the node's name.
   * @param signal must abort when the reader is done, which ends the request.
   */
  async *ask(node: Node, request: NodeRequest, signal: AbortSignal): AsyncGenerator<LogPage, void, undefined> {
    const { clock } = this.deps;
    if (!(await this.#storesLogs(node, signal))) return;
    signal.throwIfAborted();
    const order = create(LogOrderSchema, { id: `${clock.nowMs()}-${++this.#count}`, order: request });
    const key = keyOf(node.id, order.id);
    const reports = new Handoff<ReportLogsRequest>();
    this.#awaited.set(key, reports);
    onAbort(signal, () => {
      this.#awaited.delete(key);
      reports.close();
    });
    using sending = this.#sendUntilAnswered(node, order, signal);
    for (;;) {
      const next = await within(clock, SILENCE_MS, signal, () => reports.next()).catch((error: unknown) => {
        throw isSwarmError(error, Code.DEADLINE_EXCEEDED) ? failure(node, 'does not answer') : error;
      });
      if (next.done === true) return signal.throwIfAborted();
      const { page, isLast, error } = next.value;
      if (page !== undefined) sending[Symbol.dispose]();
      if (error !== '') throw failure(node, `has failed (${error})`);
      if (isLast) return;
      if (page !== undefined) yield page;
    }
  }

  /**
   * Whether the node stores logs, which stock Docker does not. Waits for the session of a node that
   * should, and throws if the node is down or does not connect.
   */
  async #storesLogs(node: Node, signal: AbortSignal): Promise<boolean> {
    const { agents, clock } = this.deps;
    const logListener = () => agents.listener(node.id, 'storesLogs');
    if (logListener() === undefined && !runsSwarmd(node)) return false;
    if (isDown(node)) throw failure(node, 'is down');
    // A node without a log store still listens for inventory requests. That shows that it is connected, and ends the
    // wait.
    const anyListener = async () => logListener() ?? agents.listener(node.id, 'takesInventory');
    const listener = await pollUntil(anyListener, { clock, signal, ...SESSION_WAIT });
    if (listener === undefined) throw failure(node, 'does not answer');
    return logListener() !== undefined;
  }

  /**
   * Sends the request, and sends it again to each new session of the node until the result is disposed. A node starts a
   * new session whenever its labels change, and loses open requests then.
   */
  #sendUntilAnswered(node: Node, order: LogOrder, signal: AbortSignal): Disposable {
    const { agents, clock } = this.deps;
    let asked: Listener | undefined;
    let timer: Timer | undefined;
    const send = (): void => {
      const listener = agents.listener(node.id, 'storesLogs');
      if (listener !== asked) listener?.requests.push({ request: { case: 'logOrder', value: order } });
      asked = listener;
      if (!signal.aborted) timer = clock.setTimer(SESSION_WAIT.periodMs, send);
    };
    send();
    return { [Symbol.dispose]: () => timer?.cancel() };
  }
}

function keyOf(nodeId: string, orderId: string): string {
  return `${nodeId} ${orderId}`;
}

function failure(node: Node, what: string): SwarmError {
  return new SwarmError(Code.UNKNOWN, `node ${nodeName(node)} ${what}`);
}
