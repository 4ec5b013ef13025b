import { HOUR_MS, MINUTE_MS, type Clock } from '../../base/index.js';
import { DEFAULT_LIMITS, type Limits, type LogStore } from '../../features/logs/model/log-store.js';
import { FileThread } from '../storage/file-thread.js';
import { pathExists } from '../storage/path-exists.js';

/** Expired lines stay for at most this long, and this share of their age limit. */
const TRIM_PAUSE_MS_MAX = HOUR_MS;
const TRIM_PAUSE_SHARE_MAX = 0.01;

/** The lines of quiet tasks are stored every minute. A longer pause means that they have printed nothing. */
const PRINTING_PAUSE_MS_MAX = 1.5 * MINUTE_MS;

export interface NodeLogsDeps {
  readonly clock: Clock;
  /** Default: `logFile` in a thread of its own. */
  readonly file?: LogStore;
}

/** The stored logs of a node. While its tasks print nothing, it seldom needs the file, and so has no thread for it. */
export function nodeLogs(path: string, deps: NodeLogsDeps): LogStore {
  const { clock } = deps;
  const printing = new Printing(clock);
  const file = deps.file ?? logsInThread(path, clock, () => printing.isSteady);
  const logs = new NodeLogs(path, file, clock);
  return {
    append: (...given) => {
      printing.note();
      return logs.use().append(...given);
    },
    addGap: (...given) => logs.use().addGap(...given),
    contents: (...given) => logs.use().contents(...given),
    scan: (...given) => logs.use().scan(...given),
    gaps: (...given) => logs.use().gaps(...given),
    extent: (taskId) => logs.ifStored(() => file.extent(taskId)),
    removeStack: (stack) => logs.ifStored(() => file.removeStack(stack)),
    trim: (nowMs, limits) => logs.ifStored(() => logs.trim(nowMs, limits)),
    trimmedMs: () => logs.ifStored(() => file.trimmedMs()),
    close: () => file.close(),
  };
}

function logsInThread(path: string, clock: Clock, isNeededSoon: () => boolean): LogStore {
  const thread = new FileThread<LogStore>({ kind: 'logs', path, isNeededSoon }, clock);
  return {
    append: thread.method('append'),
    addGap: thread.method('addGap'),
    contents: thread.method('contents'),
    scan: thread.method('scan'),
    gaps: thread.method('gaps'),
    extent: thread.method('extent'),
    removeStack: thread.method('removeStack'),
    trim: thread.method('trim'),
    trimmedMs: thread.method('trimmedMs'),
    close: () => thread.close(),
  };
}

/** Tells tasks that print all the time from those that have printed a few lines at their start. */
export class Printing {
  /** The first and the last write without a long pause in between, on the monotonic clock. */
  #firstMs = -Infinity;
  #lastMs = -Infinity;

  constructor(private readonly clock: Clock) {}

  get isSteady(): boolean {
    return !this.#hasPaused && this.#lastMs - this.#firstMs > PRINTING_PAUSE_MS_MAX;
  }

  note(): void {
    if (this.#hasPaused) this.#firstMs = this.clock.monotonicMs();
    this.#lastMs = this.clock.monotonicMs();
  }

  get #hasPaused(): boolean {
    return this.clock.monotonicMs() - this.#lastMs > PRINTING_PAUSE_MS_MAX;
  }
}

/** Knows which calls can do without the file. */
class NodeLogs {
  #hasFile = false;
  /** Whether an earlier process has left a file. */
  #hadFile: Promise<boolean> | undefined;
  /** The time is on the monotonic clock. */
  #lastTrim: { readonly atMs: number; readonly limits: Limits | undefined } | undefined;

  constructor(
    private readonly path: string,
    private readonly file: LogStore,
    private readonly clock: Clock,
  ) {}

  use(): LogStore {
    this.#hasFile = true;
    return this.file;
  }

  /** A node whose tasks have never printed a line needs no file. */
  async ifStored<T>(work: () => Promise<T>): Promise<T | undefined> {
    if (!this.#hasFile && (await (this.#hadFile ??= pathExists(this.path)))) this.#hasFile = true;
    return this.#hasFile ? work() : undefined;
  }

  async trim(nowMs: number, limits: Limits | undefined): Promise<string | undefined> {
    // A trim also reports a damaged file, which any call may have set aside, and which the user may delete.
    if (!this.#isTrimDue(limits) && !(await pathExists(`${this.path}.damaged`))) return undefined;
    const damagedPath = await this.file.trim(nowMs, limits);
    this.#lastTrim = { atMs: this.clock.monotonicMs(), limits };
    return damagedPath;
  }

  #isTrimDue(limits: Limits | undefined): boolean {
    const last = this.#lastTrim;
    if (last === undefined) return true;
    if (limits?.keepMs !== last.limits?.keepMs || limits?.bytesMax !== last.limits?.bytesMax) return true;
    const pauseMs = Math.min(TRIM_PAUSE_MS_MAX, TRIM_PAUSE_SHARE_MAX * (limits ?? DEFAULT_LIMITS).keepMs);
    return this.clock.monotonicMs() - last.atMs >= pauseMs;
  }
}
