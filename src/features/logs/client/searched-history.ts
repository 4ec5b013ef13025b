import { msFromTimestamp, type LogPage } from '../../../api/index.js';
import { canceled, Code, isSwarmError, LinkedController } from '../../../base/index.js';
import type { Report } from '../../connection.js';
import { unlessUnknown } from '../../leader-abilities.js';
import { matches } from '../model/block.js';
import { filterOf, isNarrowed, matchesEnd, type Criteria } from '../model/search.js';
import { LogMarks, merged, taskIdOf, type Lines } from '../model/time-order.js';
import { ContainerHistory } from './container-history.js';
import { isEmpty, type LogAccess, type LogEvent, type LogQuery, type LogSelection } from './query.js';
import type { LogSources } from './sources.js';
import { Tail } from './tail.js';

/** The largest tail that a request can hold. */
const TAIL_MAX = 2 ** 32 - 1;

const STOCK_MANAGER = 'the logs of removed containers are missing, because a manager runs stock Docker';

/**
 * Reads the history of a query: the matching lines that nodes have stored, merged with those that only containers have.
 */
export class SearchedHistory {
  /** Why some lines are missing, such as a node whose answer has broken off. */
  failure: Error | undefined;
  /**
   * How many last lines to ask for; 0 for all. `--tail 0` asks for one, which tells `--follow` where the new lines
   * begin.
   */
  readonly #tailLines: number;
  readonly #tail: Tail | undefined;

  constructor(
    private readonly connection: LogAccess,
    private readonly sources: LogSources,
    private readonly query: LogQuery,
    private readonly report: Report<LogEvent>,
  ) {
    const { tail, selector } = query;
    this.#tailLines = tail === undefined ? 0 : Math.min(Number(tail) || 1, TAIL_MAX);
    if (tail === undefined) return;
    this.#tail = new Tail(this.#tailLines, async (line) =>
      'taskIds' in selector ? taskIdOf(line) : (await sources.of(line)).replica,
    );
  }

  /** Yields the lines in order of time. Records each task's newest line in `marks`. */
  async *read(marks: LogMarks): AsyncGenerator<Lines, void, undefined> {
    using life = new LinkedController(this.connection.signal);
    try {
      for await (const lines of merged(await this.#open(life.signal))) {
        for (const line of lines) marks.note(line);
        if (this.#tail === undefined) yield lines;
        else await this.#tail.add(lines);
      }
      if (this.#tail !== undefined && this.query.tail !== 0n) yield this.#tail.lines;
    } finally {
      life.abort(canceled('the search'));
    }
  }

  /**
   * Filters lines of the live stream of `--follow` by the query. That stream overlaps the history, so lines from before
   * the tail are dropped too.
   */
  async select(lines: Lines): Promise<Lines> {
    const found = matching(this.query, lines);
    return this.#tail?.withoutEarlier(found) ?? found;
  }

  /**
   * The streams to merge: the search of the stored logs, and the containers of the tasks that the search does not
   * cover.
   */
  async #open(signal: AbortSignal): Promise<AsyncIterable<Lines>[]> {
    const { stored, selector, sinceMs, untilMs, text } = this.query;
    if (stored === undefined) return [this.#fromContainers(selector)];
    const request = { stack: stored.stack, services: stored.services, sinceMs, untilMs, text, tail: this.#tailLines };
    const pages = this.#reportingGaps(this.connection.storedLogs.searchLogs(request, { signal }));
    // A stock manager does not know this RPC. `first` is undefined then, and only containers are read.
    const first = (await pages.next().catch(unlessUnknown))?.value;
    stored.check?.(first?.services ?? []);
    if (first !== undefined) return [this.#linesOf(pages), this.#fromContainers({ taskIds: first.liveTaskIds })];
    if (isNarrowed(this.query)) await this.report({ kind: 'gap', text: STOCK_MANAGER });
    return [this.#fromContainers(selector)];
  }

  async *#reportingGaps(pages: AsyncIterable<LogPage>): AsyncGenerator<LogPage, undefined, undefined> {
    for await (const page of pages) {
      for (const text of page.gaps) await this.report({ kind: 'gap', text });
      yield page;
    }
  }

  async *#linesOf(pages: AsyncIterable<LogPage>): AsyncIterable<Lines> {
    try {
      for await (const page of pages) {
        this.sources.learn(page);
        yield page.lines;
      }
    } catch (error) {
      if (!isSwarmError(error, Code.UNKNOWN)) throw error;
      this.failure ??= error;
    }
  }

  async *#fromContainers(selector: LogSelection): AsyncIterable<Lines> {
    if (isEmpty(selector)) return;
    const tail = this.#tailLines > 0 && matchesEnd(this.query) ? BigInt(this.#tailLines) : undefined;
    const history = new ContainerHistory(this.connection, this.sources, { ...this.query, selector, tail }, this.report);
    for await (const lines of history.read(new LogMarks())) yield matching(this.query, lines);
    this.failure ??= history.failure;
  }
}

function matching(criteria: Criteria, lines: Lines): Lines {
  const filter = filterOf(criteria);
  return lines.filter(({ timestamp, data }) => matches(filter, msFromTimestamp(timestamp), data));
}
