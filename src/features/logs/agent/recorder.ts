import { LogThrottle, type Controller, type LogObserver } from '../../../agent/exec/index.js';
import { LogStream, msFromTimestamp } from '../../../api/index.js';
import {
  backOffMs,
  canceled,
  Code,
  errorText,
  isSwarmError,
  OneAtATime,
  reportBug,
  sleep,
  within,
  type Clock,
  type FeatureLog,
} from '../../../base/index.js';
import { BlockWriter } from '../model/block.js';
import { advance, endOf, type Cursor } from '../model/cursor.js';
import type { Block, Gap, LogStore, TaskOrigin } from '../model/log-store.js';
import { engineLines, LINE_OVERHEAD_BYTES, linesAfter, SkipDetector } from './engine-log.js';

/** About 20,000 usual lines. A task that prints more must not take the node's processor. */
const BYTES_PER_SECOND_MAX = 4_000_000;

/** How long the removal of a container, and a search, wait for its last lines. */
const REMOVAL_WAIT_MS = 5_000;
const SEARCH_WAIT_MS = 1_000;
const POLL_MS = 20;

const UNREADABLE = "the container's log is damaged, and the engine cannot read it until the container stops";

const BACK_OFF = { factorMs: 1_000, maxMs: 60_000 };

interface RecorderDeps {
  readonly store: LogStore;
  /** The time of the oldest lines that the store keeps. */
  readonly oldestMs: () => Promise<number>;
  readonly clock: Clock;
  readonly log: FeatureLog;
}

/** Copies the output of one task into the store. After a failure or a crash, it continues from the container's log. */
export class Recorder {
  /** Includes the lines that are not stored yet. Undefined until the store has been asked. */
  #cursor: Cursor | undefined;
  #writer = new BlockWriter();
  /** The block that is being stored, or that the store has refused. */
  #sealed: { readonly block: Block; readonly cursor: Cursor } | undefined;
  /** Whether nothing more is to be read or stored. */
  #isDone = false;
  #isUnreadable = false;
  readonly #turns = new OneAtATime();
  readonly #life = new AbortController();
  #following: Promise<void> | undefined;

  constructor(
    readonly origin: TaskOrigin,
    private readonly controller: Controller,
    private readonly deps: RecorderDeps,
  ) {}

  /** The lines that are missing so far, if the engine delivers none of the running container's new lines. */
  get openGap(): Gap | undefined {
    if (!this.#isUnreadable || this.#isDone) return undefined;
    return { fromMs: endOf(this.#cursor ?? {}), toMs: this.deps.clock.nowMs(), reason: UNREADABLE };
  }

  start(): void {
    this.#following = this.#follow(this.#life.signal);
  }

  async stop(): Promise<void> {
    this.#life.abort(canceled('the recording of a log'));
    await this.#following;
  }

  /** Stores nothing from now on. */
  discard(): Promise<void> {
    this.#isDone = true;
    return this.stop();
  }

  flush(): Promise<void> {
    return this.#turns.run(async () => {
      await this.#storeSealed();
      if (this.#writer.bytes === 0) return;
      const { firstMs, lastMs, data } = this.#writer;
      this.#sealed = { block: { firstMs, lastMs, data }, cursor: { ...this.#cursor } };
      this.#writer = new BlockWriter();
      await this.#storeSealed();
    });
  }

  /** Returns whether all that the task has printed so far is stored. */
  async catchUp(signal: AbortSignal): Promise<boolean> {
    if (this.#isDone) return true;
    const { clock, log } = this.deps;
    const isRead = await within(clock, SEARCH_WAIT_MS, signal, async (limited) => {
      for await (const { stream, timestamp } of engineLines(this.controller, { tail: 1 }, limited)) {
        while ((this.#cursor?.[stream]?.[0] ?? 0) < msFromTimestamp(timestamp)) await sleep(clock, POLL_MS, limited);
      }
      return true;
    }).catch((error: unknown) => reportBug(log, error));
    return this.flush().then(
      () => isRead === true,
      () => false,
    );
  }

  /** Stores the last lines of a task that has stopped, or else a gap. It never fails. */
  async finish(signal: AbortSignal): Promise<void> {
    const { store, clock, log } = this.deps;
    try {
      await within(clock, REMOVAL_WAIT_MS, signal, async (limited) => {
        await this.stop();
        if (!this.#isDone) await this.#copy('rest', limited);
      });
    } catch (error) {
      if (signal.aborted || this.#isDone || keepsNoLog(error)) return;
      const isLate = isSwarmError(error, Code.DEADLINE_EXCEEDED);
      const reason = isLate ? 'the container was removed before the node had read its log' : errorText(error);
      const fromMs = Math.min(this.#sealed?.block.firstMs ?? Infinity, endOf(this.#cursor ?? {}));
      log.warn({ 'task.id': this.origin.id, error: reason }, 'the last lines of a task are not stored');
      const writes = [this.flush(), store.addGap(this.origin, { fromMs, toMs: clock.nowMs(), reason })];
      await within(clock, POLL_MS, signal, () => Promise.all(writes)).catch(() => undefined);
    }
  }

  async #storeSealed(): Promise<void> {
    if (this.#sealed === undefined || this.#isDone) return;
    await this.deps.store.append(this.origin, this.#sealed.block, this.#sealed.cursor);
    this.#sealed = undefined;
  }

  async #follow(signal: AbortSignal): Promise<void> {
    const { clock, log } = this.deps;
    for (let failures = 0; !this.#isDone && !signal.aborted; ) {
      try {
        // Only a read that ends notices damage which the engine skips in silence, so a stream begins after one.
        await this.#copy('backlog', signal);
        while (!this.#isDone) await this.#copy('stream', signal);
      } catch (error) {
        if (signal.aborted || keepsNoLog(error)) return;
        reportBug(log, error);
        const fields = { 'task.id': this.origin.id, error: errorText(error) };
        if (failures === 0) log.warn(fields, 'cannot store the log of a task, will retry');
        await sleep(clock, backOffMs(++failures, BACK_OFF), signal).catch(() => undefined);
      }
    }
  }

  /** A stream returns early if the log must be opened again. */
  async #copy(part: 'backlog' | 'stream' | 'rest', signal: AbortSignal): Promise<void> {
    const { store, clock, oldestMs } = this.deps;
    const cursor = (this.#cursor ??= (await store.extent(this.origin.id))?.cursor ?? {});
    await this.flush();
    const isFirstRead = endOf(cursor) === 0;
    if (isFirstRead && part === 'backlog') return;
    const follow = part === 'stream';
    const observer: LogObserver = {
      // A read begins before the cursor, and so may pass an earlier gap again.
      addGap: async (gap) => (gap.toMs > endOf(cursor) ? store.addGap(this.origin, gap) : undefined),
      setUnreadable: (isUnreadable) => (this.#isUnreadable = isUnreadable),
    };
    const lines = isFirstRead
      ? engineLines(this.controller, { follow, sinceMs: await oldestMs(), observer }, signal)
      : linesAfter(this.controller, { cursor, follow, observer }, signal);
    const [skips, throttle] = [new SkipDetector(clock.nowMs()), new LogThrottle(clock, BYTES_PER_SECOND_MAX)];
    for await (const { timestamp, stream, data } of lines) {
      const [atMs, bytes] = [msFromTimestamp(timestamp), data.length + LINE_OVERHEAD_BYTES];
      if (follow && skips.mayFollowSkip(atMs, bytes, clock.nowMs())) return;
      if (!this.#writer.hasRoom(atMs)) await this.flush();
      const isError = stream === LogStream.STDERR;
      this.#writer.add({ seconds: Number(timestamp?.seconds ?? 0), nanos: timestamp?.nanos ?? 0, isError, data });
      advance(cursor, stream, atMs);
      if (part !== 'rest') await throttle.passed(bytes, signal);
    }
    signal.throwIfAborted();
    await this.flush();
    if (part !== 'backlog') this.#isDone = true;
  }
}

/** Whether the container's log driver keeps nothing to read, as `none` does. */
export function keepsNoLog(error: unknown): boolean {
  return isSwarmError(error, Code.UNIMPLEMENTED);
}
