import type { Changes } from '../model/rows.js';
import { unpackTasks } from '../model/packed-tasks.js';
import { Swarm } from '../model/swarm.js';
import { ask, Refused } from './api.js';

const FIRST_RETRY_MS = 500;
const LAST_RETRY_MS = 3_000;

/** Without a message for this long, the connection counts as lost. The server sends one at least every 10 seconds. */
const SILENCE_MS = 25_000;

/** Hidden tabs close their connection after this time, because browsers limit the connections to one server. */
const HIDDEN_MS = 20_000;

/** How often texts such as "4 min ago" are updated. */
const TICK_MS = 2_000;

/** Drawing a large swarm takes at most this share of the time, so that the page stays quick and the machine cool. */
const DRAWING_SHARE = 0.1;

/** The first snapshot is taken in steps of this length, because at once it would hold up the page. */
const STEP_MS = 10;
const TASKS_AT_ONCE = 500;

/** The live state of the swarm: reads it once, follows the changes, and reconnects after every failure. */
export class Live {
  swarm = new Swarm();
  /** Time of the server's last message, by its clock. */
  asOfMs = 0;
  /** Set while the server does not respond. */
  cutOffSinceMs: number | undefined;
  /** Set once the session has ended. */
  refusal: string | undefined;
  readonly #onChange: () => void;
  #seq = -1;
  #stream: EventSource | undefined;
  #isConnecting = false;
  #offsetMs = 0;
  #retryMs = FIRST_RETRY_MS;
  #retryTimer: number | undefined;
  #hiddenTimer: number | undefined;
  #heardMs = 0;
  #frame: number | undefined;
  /** When the current drawing began. */
  #drawnMs: number | undefined;
  /** When the next one may begin. */
  #nextMs = 0;

  constructor(onChange: () => void) {
    this.#onChange = onChange;
  }

  /** The current time by the server's clock. */
  get nowMs(): number {
    return Date.now() + this.#offsetMs;
  }

  start(): void {
    document.addEventListener('visibilitychange', () => this.#onVisibility());
    setInterval(() => {
      if (this.#stream !== undefined && Date.now() - this.#heardMs > SILENCE_MS) this.#retry();
      if (!document.hidden) this.#changed();
    }, TICK_MS);
    void this.#connect();
  }

  async #connect(): Promise<void> {
    this.#retryTimer = undefined;
    // A tab may be seen while it still loads.
    if (this.#isConnecting) return;
    this.#isConnecting = true;
    try {
      if (this.#seq < 0) await this.#replace(await ask<Changes>('/picture'));
      else await ask('/viewer');
      this.#follow();
    } catch (error) {
      if (error instanceof Refused && error.status === 401) {
        this.refusal = error.message;
        this.#changed();
      } else this.#retry();
    } finally {
      this.#isConnecting = false;
    }
  }

  #follow(): void {
    // A tab that was opened in the background continues when it is seen. Browsers limit the connections to one server.
    if (document.hidden) return;
    const stream = new EventSource(`/live?after=${this.#seq}`);
    this.#stream = stream;
    this.#heardMs = Date.now();
    stream.addEventListener('message', ({ data }) => this.#apply(JSON.parse(data as string) as Changes));
    stream.addEventListener('alive', ({ data }) => this.#heard(Number(data)));
    stream.addEventListener('reset', () => {
      this.#seq = -1;
      this.#close();
      void this.#connect();
    });
    stream.addEventListener('closed', ({ data }) => {
      this.#close();
      this.refusal = JSON.parse(data as string) as string;
      this.#changed();
    });
    // The browser reconnects by itself, but not after every kind of failure.
    stream.addEventListener('error', () => this.#retry());
  }

  /** Builds the new state step by step, and shows it when it is complete. */
  async #replace(picture: Changes): Promise<void> {
    const { tasks = [], ...rest } = picture;
    const { seq, atMs } = picture;
    const swarm = new Swarm();
    const parts = function* (): Generator<void> {
      // Parsing the answer was a step of its own.
      yield;
      yield swarm.apply(rest);
      for (const packed of tasks) {
        for (let from = 0; from < packed.rows.length; from += TASKS_AT_ONCE) {
          yield swarm.apply({ seq, atMs, put: { task: unpackTasks(packed, from, from + TASKS_AT_ONCE) } });
        }
      }
      // Every view needs them.
      for (const service of swarm.services.values()) yield void swarm.summary(service);
    };
    await inSteps(parts());
    this.swarm = swarm;
    this.#seq = seq;
    this.#heard(atMs);
  }

  #apply(changes: Changes): void {
    this.swarm.apply(changes);
    this.#seq = changes.seq;
    this.#heard(changes.atMs);
  }

  #heard(atMs: number): void {
    this.#heardMs = Date.now();
    this.#offsetMs = atMs - this.#heardMs;
    this.asOfMs = atMs;
    this.cutOffSinceMs = undefined;
    this.#retryMs = FIRST_RETRY_MS;
    this.#changed();
  }

  #retry(): void {
    this.#close();
    if (this.#retryTimer !== undefined) return;
    this.cutOffSinceMs ??= this.asOfMs === 0 ? this.nowMs : this.asOfMs;
    this.#retryTimer = setTimeout(() => void this.#connect(), this.#retryMs);
    this.#retryMs = Math.min(2 * this.#retryMs, LAST_RETRY_MS);
    this.#changed();
  }

  #close(): void {
    this.#stream?.close();
    this.#stream = undefined;
  }

  #onVisibility(): void {
    clearTimeout(this.#hiddenTimer);
    if (document.hidden) {
      this.#hiddenTimer = setTimeout(() => this.#close(), HIDDEN_MS);
    } else if (this.#stream === undefined && this.#retryTimer === undefined && this.refusal === undefined) {
      void this.#connect();
    }
  }

  /** Renders once for all changes until the next frame, or until later if the last time took long. */
  #changed(): void {
    if (this.#frame !== undefined) return;
    const draw = (): void => {
      this.#frame = undefined;
      this.#drawnMs = performance.now();
      this.#onChange();
    };
    this.#frame = setTimeout(() => requestAnimationFrame(draw), Math.max(0, this.#nextMs - performance.now()));
  }

  /** Called after each drawing, also after those that the user caused. */
  drawn(): void {
    if (this.#drawnMs === undefined) return;
    const nowMs = performance.now();
    this.#nextMs = nowMs + (nowMs - this.#drawnMs) * (1 / DRAWING_SHARE - 1);
    this.#drawnMs = undefined;
  }
}

/** Does the parts of a long work, and lets the browser do its own between them. */
async function inSteps(parts: Iterable<void>): Promise<void> {
  let endMs = 0;
  for (const _ of parts) {
    if (performance.now() < endMs) continue;
    await new Promise((resolve) => setTimeout(resolve));
    endMs = performance.now() + STEP_MS;
  }
}
