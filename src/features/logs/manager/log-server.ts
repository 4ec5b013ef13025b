import {
  create,
  LogContextSchema,
  LogLimitsSchema,
  LogPageSchema,
  nodeName,
  StoredLogs,
  TaskState,
  taskState,
  type LogPage,
  type LogSearch,
  type Node,
} from '../../../api/index.js';
import {
  canceled,
  Code,
  errorText,
  invalid,
  LinkedController,
  listOf,
  SwarmError,
  type Component,
} from '../../../base/index.js';
import type { AgentRequests } from '../../../manager/agent-requests/index.js';
import { bindService, callingNode, type BoundService } from '../../../rpc/index.js';
import { runsOf } from '../../../specs/job-kinds.js';
import { isStock } from '../../../specs/node-programs.js';
import { by, runReconciler, type ReadTransaction, type ReconcilerDeps } from '../../../store/index.js';
import { keepLogsText, logLimits } from '../model/limits.js';
import type { IsRestricted } from '../model/origin.js';
import { pagesOf, type TaskLine } from '../model/pages.js';
import { checkSearch, isNarrowed } from '../model/search.js';
import { taskIdOf, type Lines } from '../model/time-order.js';
import { NodeRequests, type NodeRequest } from './node-requests.js';

/**
 * How far `--since` may reach beyond the maximum age of stored logs without a warning. The client turns `--since 14d`
 * into a time, which is already slightly more than 14 days ago when the leader checks it.
 */
const AGE_TOLERANCE_MS = 60_000;

interface LogServerDeps extends Pick<ReconcilerDeps, 'store' | 'clock' | 'log'> {
  readonly agents: AgentRequests;
  readonly isRestricted: IsRestricted;
}

/** A node's answer to a search. */
interface Answer {
  readonly node: Node;
  /** The services that have stored lines on the node, from the answer's first page. */
  readonly services: readonly string[];
  /** The remaining pages. */
  readonly pages: AsyncIterable<LogPage>;
}

/**
 * Implements the RPC service `StoredLogs`, which searches and deletes stored logs. It always asks all nodes, because
 * the swarm forgets where removed tasks have run.
 */
export class LogServer implements Component {
  readonly #requests: NodeRequests;

  constructor(private readonly deps: LogServerDeps) {
    this.#requests = new NodeRequests(deps);
  }

  service(): BoundService {
    return bindService(StoredLogs, {
      searchLogs: (search, { signal }) => this.#search(search, signal),
      removeLogs: async ({ stack }, { signal }) => ({ failures: await this.#remove(stack, signal) }),
      reportLogs: async (report, context) => ({ isWanted: await this.#requests.take(callingNode(context), report) }),
    });
  }

  /** Tells the nodes the cluster's limits for stored logs, whenever they change. */
  run(signal: AbortSignal): Promise<void> {
    const { store, agents } = this.deps;
    const act = async (): Promise<undefined> => {
      for (const { spec } of store.view((tx) => tx.find('cluster', by.all())))
        agents.announce('storesLogs', { case: 'logLimits', value: create(LogLimitsSchema, logLimits(spec)) });
    };
    return runReconciler(() => ({ tables: ['cluster'], observe: () => undefined, act }), this.deps, signal);
  }

  /** Deletes a stack's stored logs on all nodes. Returns a message for each node that has failed. */
  async #remove(stack: string, signal: AbortSignal): Promise<string[]> {
    if (stack === '') throw invalid('stack: must not be empty');
    using life = new LinkedController(signal);
    try {
      return (await this.#askAll({ case: 'removeStack', value: stack }, life.signal)).failures;
    } finally {
      life.abort(canceled('the removal of logs'));
    }
  }

  async *#search(search: LogSearch, signal: AbortSignal): AsyncGenerator<LogPage, void, undefined> {
    checkSearch(search);
    using life = new LinkedController(signal);
    try {
      const { answers, failures } = await this.#askAll({ case: 'search', value: search }, life.signal);
      const answeredIds = new Set(answers.map(({ node }) => node.id));
      const missingNodes = failures.map((failure) => `${failure}, so its stored logs are missing`);
      yield this.deps.store.view((tx) =>
        create(LogPageSchema, {
          services: [...new Set(answers.flatMap(({ services }) => services))],
          liveTaskIds: this.#liveTaskIds(tx, search, answeredIds),
          gaps: [...missingNodes, ...this.#caveats(tx, search)],
        }),
      );
      const gaps: string[] = [];
      const errors: string[] = [];
      const streams = answers.map((answer) => linesOf(answer, gaps, errors));
      yield* pagesOf(streams, gaps);
      signal.throwIfAborted();
      if (errors.length > 0)
        throw new SwarmError(Code.UNKNOWN, `lines are missing, because ${listOf(errors)}: try again`);
    } finally {
      life.abort(canceled('the search'));
    }
  }

  /** Sends the request to all nodes, and waits for the first page or the failure of each. */
  async #askAll(request: NodeRequest, signal: AbortSignal) {
    const failures: string[] = [];
    const ask = async (node: Node): Promise<Answer[]> => {
      const pages = this.#requests.ask(node, request, signal);
      const first = await pages.next().catch((error: unknown) => void failures.push(errorText(error)));
      return first?.done === false ? [{ node, services: first.value.services, pages }] : [];
    };
    const nodes = this.deps.store.view((tx) => tx.find('node', by.all()));
    const answers = await Promise.all(nodes.map(ask));
    signal.throwIfAborted();
    return { answers: answers.flat(), failures: failures.sort() };
  }

  /**
   * The tasks that no node's answer covers, because their node has not answered or stores no logs, or because their log
   * is restricted. The client reads their containers through the log broker, as `docker service logs` does.
   */
  #liveTaskIds(tx: ReadTransaction, search: LogSearch, answeredIds: ReadonlySet<string>): string[] {
    return search.services
      .flatMap((name) => [...tx.find('service', by.name(name)), ...runsOf(tx, name)])
      .flatMap(({ id }) => tx.find('task', by.service(id)))
      .filter((task) => task.nodeId !== '' && taskState(task) >= TaskState.STARTING)
      .filter(({ nodeId, spec }) => !answeredIds.has(nodeId) || this.deps.isRestricted(spec))
      .map(({ id }) => id);
  }

  /** Why a search may find less than the user expects. */
  *#caveats(tx: ReadTransaction, search: LogSearch): Generator<string> {
    if (!isNarrowed(search)) return;
    const stock = tx.find('node', by.all()).filter(isStock);
    if (stock.length > 0)
      yield `the logs of removed containers are missing on ${listOf(stock.map(nodeName).sort())}: stock Docker stores none`;
    const spec = tx.find('cluster', by.all())[0]?.spec;
    const oldestMs = this.deps.clock.nowMs() - logLimits(spec).keepMs - AGE_TOLERANCE_MS;
    const earliestAskedMs = search.sinceMs ?? search.untilMs ?? Infinity;
    if (earliestAskedMs < oldestMs) yield `nodes store logs for only ${keepLogsText(spec)}`;
  }
}

/**
 * Yields a node's lines, with the node's id in their context. Appends the node's gaps to `gaps`. If the node's answer
 * breaks off, appends the reason to `errors`.
 */
async function* linesOf({ node, pages }: Answer, gaps: string[], errors: string[]): AsyncIterable<Lines<TaskLine>> {
  try {
    for await (const page of pages) {
      gaps.push(...page.gaps.map((gap) => `node ${nodeName(node)}: ${gap}`));
      const sources = new Map(
        page.tasks.map((task) => [
          task.id,
          { task, context: create(LogContextSchema, { taskId: task.id, nodeId: node.id }) },
        ]),
      );
      yield page.lines.flatMap((line) => {
        const source = sources.get(taskIdOf(line));
        return source === undefined ? [] : { ...line, ...source };
      });
    }
  } catch (error) {
    errors.push(errorText(error));
  }
}
