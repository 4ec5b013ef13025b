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
import { hasAbility, SINCE_0_13 } from '../../../specs/abilities.js';
import { runsOf } from '../../../specs/job-kinds.js';
import { by, runReconciler, type ReadTransaction, type ReconcilerDeps } from '../../../store/index.js';
import { keepLogsText, logLimits } from '../model/limits.js';
import type { IsRestricted } from '../model/origin.js';
import { pagesOf, type TaskLine } from '../model/pages.js';
import { checkSearch, isNarrowed } from '../model/search.js';
import { taskIdOf, type Lines } from '../model/time-order.js';
import { LogOrders } from './log-orders.js';

interface LogServerDeps extends Pick<ReconcilerDeps, 'store' | 'clock' | 'log'> {
  readonly agents: AgentRequests;
  readonly isRestricted: IsRestricted;
}

interface Answer {
  readonly node: Node;
  readonly services: readonly string[];
  readonly pages: AsyncIterable<LogPage>;
}

/** Searches and deletes the stored logs of all nodes. The store does not tell where removed tasks have run. */
export class LogServer implements Component {
  readonly #orders: LogOrders;

  constructor(private readonly deps: LogServerDeps) {
    this.#orders = new LogOrders(deps);
  }

  service(): BoundService {
    return bindService(StoredLogs, {
      searchLogs: (search, { signal }) => this.#search(search, signal),
      removeLogs: async ({ stack }, { signal }) => ({ failures: await this.#remove(stack, signal) }),
      reportLogs: async (report, context) => ({ isWanted: await this.#orders.take(callingNode(context), report) }),
    });
  }

  /** Announces the limits. */
  run(signal: AbortSignal): Promise<void> {
    const { store, agents } = this.deps;
    const act = async (): Promise<undefined> => {
      for (const { spec } of store.view((tx) => tx.find('cluster', by.all())))
        agents.announce('storesLogs', { case: 'logLimits', value: create(LogLimitsSchema, logLimits(spec)) });
    };
    return runReconciler(() => ({ tables: ['cluster'], observe: () => undefined, act }), this.deps, signal);
  }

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
      const answered = new Set(answers.map(({ node }) => node.id));
      yield this.deps.store.view((tx) =>
        create(LogPageSchema, {
          services: [...new Set(answers.flatMap(({ services }) => services))],
          liveTaskIds: this.#liveTaskIds(tx, search, answered),
          gaps: [...failures.map((one) => `${one}, so its stored logs are missing`), ...this.#limitsOf(tx, search)],
        }),
      );
      const [gaps, breaks]: [string[], string[]] = [[], []];
      yield* pagesOf(
        answers.map((answer) => linesOf(answer, gaps, breaks)),
        gaps,
      );
      signal.throwIfAborted();
      if (breaks.length > 0)
        throw new SwarmError(Code.UNKNOWN, `lines are missing, because ${listOf(breaks)}: try again`);
    } finally {
      life.abort(canceled('the search'));
    }
  }

  /** Waits for the first page of each node. */
  async #askAll(order: Parameters<LogOrders['ask']>[1], signal: AbortSignal) {
    const failures: string[] = [];
    const ask = async (node: Node): Promise<Answer[]> => {
      const pages = this.#orders.ask(node, order, signal);
      const first = await pages.next().catch((error: unknown) => void failures.push(errorText(error)));
      return first?.done === false ? [{ node, services: first.value.services, pages }] : [];
    };
    const answers = await Promise.all(this.deps.store.view((tx) => tx.find('node', by.all())).map(ask));
    signal.throwIfAborted();
    return { answers: answers.flat(), failures: failures.sort() };
  }

  #liveTaskIds(tx: ReadTransaction, search: LogSearch, answered: ReadonlySet<string>): string[] {
    return search.services
      .flatMap((name) => [...tx.find('service', by.name(name)), ...runsOf(tx, name)])
      .flatMap(({ id }) => tx.find('task', by.service(id)))
      .filter((task) => task.nodeId !== '' && taskState(task) >= TaskState.STARTING)
      .filter(({ nodeId, spec }) => !answered.has(nodeId) || this.deps.isRestricted(spec))
      .map(({ id }) => id);
  }

  /** Why a search may find less than the user expects. */
  *#limitsOf(tx: ReadTransaction, search: LogSearch): Generator<string> {
    if (!isNarrowed(search)) return;
    const older = tx.find('node', by.all()).filter((node) => node.description?.engine && !hasAbility(node, SINCE_0_13));
    if (older.length > 0)
      yield `the logs of removed containers are missing on ${listOf(older.map(nodeName).sort())}: stock Docker and an older swarmd store none`;
    const spec = tx.find('cluster', by.all())[0]?.spec;
    // `--since 14d` is a moment older by the time that it arrives.
    const oldestMs = this.deps.clock.nowMs() - logLimits(spec).keepMs - 60_000;
    if ((search.sinceMs ?? search.untilMs ?? Infinity) < oldestMs)
      yield `nodes store logs for only ${keepLogsText(spec)}`;
  }
}

async function* linesOf({ node, pages }: Answer, gaps: string[], breaks: string[]): AsyncIterable<Lines<TaskLine>> {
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
    breaks.push(errorText(error));
  }
}
