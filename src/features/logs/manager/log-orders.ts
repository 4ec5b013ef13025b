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
import { hasAbility, SINCE_0_13 } from '../../../specs/abilities.js';

/** The wait for a node that has no session yet, as after an election. */
const SESSION_WAIT = { periodMs: 100, timeoutMs: 5_000 };

/** A node that works reports several times within this time. */
const SILENCE_MS = 15_000;

/** Sends orders about stored logs to nodes, and takes their answers. */
export class LogOrders {
  /** By the ids of node and order, so that no other node can answer. */
  readonly #awaited = new Map<string, Handoff<ReportLogsRequest>>();
  #count = 0;

  constructor(private readonly deps: { readonly agents: AgentRequests; readonly clock: Clock }) {}

  /** Resolves when the reader has taken the report, and with false if it never will. */
  async take(nodeId: string, report: ReportLogsRequest): Promise<boolean> {
    return this.#awaited.get(`${nodeId} ${report.orderId}`)?.put(report) ?? false;
  }

  /** A node that stores no logs gives no pages. The signal must abort when the reader is done. Errors name the node. */
  async *ask(node: Node, order: LogOrder['order'], signal: AbortSignal): AsyncGenerator<LogPage, void, undefined> {
    const { agents, clock } = this.deps;
    const failure = (what: string) => new SwarmError(Code.UNKNOWN, `node ${nodeName(node)} ${what}`);
    const find = () => agents.listener(node.id, 'storesLogs');
    if (find() === undefined && !hasAbility(node, SINCE_0_13)) return;
    if (isDown(node)) throw failure('is down');
    const anyListener = async () => find() ?? agents.listener(node.id, 'takesInventory');
    if ((await pollUntil(anyListener, { clock, signal, ...SESSION_WAIT })) === undefined)
      throw failure('does not answer');
    if (find() === undefined) return;
    signal.throwIfAborted();
    const value = create(LogOrderSchema, { id: `${clock.nowMs()}-${++this.#count}`, order });
    const [key, reports] = [`${node.id} ${value.id}`, new Handoff<ReportLogsRequest>()];
    this.#awaited.set(key, reports);
    onAbort(signal, () => {
      this.#awaited.delete(key);
      reports.close();
    });
    using sending = this.#sendUntilAnswered(node, value, signal);
    for (;;) {
      const next = await within(clock, SILENCE_MS, signal, () => reports.next()).catch((error: unknown) => {
        throw isSwarmError(error, Code.DEADLINE_EXCEEDED) ? failure('does not answer') : error;
      });
      if (next.done === true) return signal.throwIfAborted();
      const { page, isLast, error } = next.value;
      if (page !== undefined) sending[Symbol.dispose]();
      if (error !== '') throw failure(`has failed (${error})`);
      if (isLast) return;
      if (page !== undefined) yield page;
    }
  }

  /** Sends the order again to each new session of the node, which starts one whenever its labels change. */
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
