import type { LogLine } from '../model/details.js';

/** Hidden tabs close their connection after this time. */
const HIDDEN_MS = 20_000;

const RETRY_MS = 3_000;

/** Lines of each task that a new connection may bring, after the last known one. */
const TAIL_AGAIN = 1_000;

/** Lines of a log as they come. */
export class LineStream {
  readonly #query: string;
  readonly #onLines: (lines: readonly LogLine[]) => void;
  readonly #onEnd: (reason: string | undefined) => void;
  #stream: EventSource | undefined;
  #timer: number | undefined;
  /** The newest line, from which a new connection continues. */
  #lastMs = 0;
  /** The lines of that time. */
  #known = new Set<string>();
  /** The time from which this connection went on, and the lines of that time, which it sends again. */
  #again: { readonly atMs: number; readonly known: ReadonlySet<string> } = { atMs: 0, known: new Set() };

  constructor(
    query: string,
    onLines: (lines: readonly LogLine[]) => void,
    onEnd: (reason: string | undefined) => void,
  ) {
    this.#query = query;
    this.#onLines = onLines;
    this.#onEnd = onEnd;
    document.addEventListener('visibilitychange', this.#onVisibility);
    this.#open();
  }

  close(): void {
    document.removeEventListener('visibilitychange', this.#onVisibility);
    this.#pause();
  }

  #pause(): void {
    clearTimeout(this.#timer);
    this.#timer = undefined;
    this.#stream?.close();
    this.#stream = undefined;
  }

  /** Hidden tabs give up their connection, because browsers limit the connections to one server. */
  readonly #onVisibility = (): void => {
    if (document.hidden) this.#timer ??= setTimeout(() => this.#pause(), HIDDEN_MS);
    else {
      clearTimeout(this.#timer);
      this.#timer = undefined;
      if (this.#stream === undefined) this.#open();
    }
  };

  #open(): void {
    this.#timer = undefined;
    if (document.hidden) return;
    this.#again = { atMs: this.#lastMs, known: this.#known };
    const since = this.#lastMs === 0 ? '' : `&since=${this.#lastMs}&tail=${TAIL_AGAIN}`;
    const stream = new EventSource(`/logs?${since === '' ? this.#query : this.#query.replace(/&tail=\d+/, since)}`);
    this.#stream = stream;
    stream.addEventListener('open', () => this.#onEnd(undefined));
    stream.addEventListener('message', ({ data }) => this.#take(JSON.parse(data as string) as readonly LogLine[]));
    stream.addEventListener('end', ({ data }) => {
      stream.close();
      this.#onEnd(JSON.parse(data as string) as string);
    });
    stream.addEventListener('pause', () => this.#later());
    stream.addEventListener('error', () => this.#later());
  }

  #later(): void {
    this.#pause();
    this.#onEnd('The log was interrupted. It resumes automatically.');
    this.#timer = setTimeout(() => this.#open(), RETRY_MS);
  }

  #take(lines: readonly LogLine[]): void {
    const { atMs, known } = this.#again;
    const fresh = lines.filter((line) => line.atMs !== atMs || !known.has(keyOf(line)));
    for (const line of fresh) {
      if (line.atMs > this.#lastMs) {
        this.#lastMs = line.atMs;
        this.#known = new Set();
      }
      if (line.atMs === this.#lastMs) this.#known = new Set([...this.#known, keyOf(line)]);
    }
    if (fresh.length > 0) this.#onLines(fresh);
  }
}

function keyOf({ task, text }: LogLine): string {
  return `${task} ${text}`;
}
