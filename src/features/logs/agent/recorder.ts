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
import { advance, endOf, lastTimeOf, type Cursor } from '../model/cursor.js';
import type { Block, Gap, LogStore, TaskOrigin } from '../model/log-store.js';
import { containerLines, keepsNoLog, linesAfter } from './container-lines.js';
import { SkipDetector } from './skip-detector.js';

/** The bytes that the engine's log file takes for each line besides its text. */
const LINE_OVERHEAD_BYTES = 70;

/**
 * The fastest that a log is read, so that a task that prints without pause does not use up the node's CPU. It is about
 * 20,000 typical lines a second.
 */
const BYTES_PER_SECOND_MAX = 4_000_000;

/** How long the removal of a container waits until its last lines are stored. */
const REMOVAL_WAIT_MS = 5_000;
/** How long a search waits until a task's newest lines are stored. */
const SEARCH_WAIT_MS = 1_000;

/** How often a search looks whether the recorder has caught up. */
const POLL_MS = 20;

/**
 * After `REMOVAL_WAIT_MS`, how much longer the removal waits for the last writes. They continue even if it stops
 * waiting.
 */
const LAST_WRITES_WAIT_MS = 20;

const UNREADABLE = "the container's log is damaged, and the engine cannot read it until the container stops";

const BACK_OFF = { factorMs: 1_000, maxMs: 60_000 };

/**
 * Which lines one read of the container's log copies.
 * - `backlog`: the lines after the cursor that the container has now.
 * - `stream`: all further lines, until the container ends or the engine may have skipped some.
 * - `rest`: the last lines of a stopped container, as fast as possible.
 */
type CopyMode = 'backlog' | 'stream' | 'rest';

interface RecorderDeps {
  readonly store: LogStore;
  /** The time of the oldest lines that the store keeps. */
  readonly oldestMs: () => Promise<number>;
  readonly clock: Clock;
  readonly log: FeatureLog;
}

/** Copies the output of one task into the store. After a failure or a crash, it continues from the container's log. */
export class Recorder {
  /** How far the log was read, including lines that are not stored yet. Undefined until it is loaded from the store. */
  #cursor: Cursor | undefined;
  #writer = new BlockWriter();
  /** A finished block that is being stored, or that the store has refused. It must be stored before any other. */
  #pending: { readonly block: Block; readonly cursor: Cursor } | undefined;
  /** Whether nothing more is to be read or stored. */
  #isDone = false;
  #isUnreadable = false;
  readonly #flushes = new OneAtATime();
  readonly #life = new AbortController();
  #following: Promise<void> | undefined;

  constructor(
    readonly origin: TaskOrigin,
    private readonly controller: Controller,
    private readonly deps: RecorderDeps,
  ) {}

  /** While the engine cannot read the running container's log: the period whose lines are missing so far. */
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

  /** Stops the recorder, and drops the lines that it has not stored yet. */
  discard(): Promise<void> {
    this.#isDone = true;
    return this.stop();
  }

  /** Stores the lines that have been read, even if their block is not full. */
  flush(): Promise<void> {
    return this.#flushes.run(async () => {
      await this.#storePending();
      if (this.#writer.bytes === 0) return;
      const { firstMs, lastMs, data } = this.#writer;
      this.#pending = { block: { firstMs, lastMs, data }, cursor: { ...this.#cursor } };
      this.#writer = new BlockWriter();
      await this.#storePending();
    });
  }

  /** Waits briefly until all that the task has printed so far is stored. Returns whether it is. */
  async catchUp(signal: AbortSignal): Promise<boolean> {
    if (this.#isDone) return true;
    const { clock, log } = this.deps;
    const isRead = await within(clock, SEARCH_WAIT_MS, signal, async (limited) => {
      for await (const { stream, timestamp } of containerLines(this.controller, { tail: 1 }, limited)) {
        const newestMs = msFromTimestamp(timestamp);
        while (lastTimeOf(this.#cursor ?? {}, stream) < newestMs) await sleep(clock, POLL_MS, limited);
      }
      return true;
    }).catch((error: unknown) => reportBug(log, error));
    return this.flush().then(
      () => isRead === true,
      () => false,
    );
  }

  /** Stores the last lines of a task that has stopped. If that fails, it records a gap instead. It never throws. */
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
      const fromMs = Math.min(this.#pending?.block.firstMs ?? Infinity, endOf(this.#cursor ?? {}));
      log.warn({ 'task.id': this.origin.id, error: reason }, 'the last lines of a task are not stored');
      const writes = [this.flush(), store.addGap(this.origin, { fromMs, toMs: clock.nowMs(), reason })];
      await within(clock, LAST_WRITES_WAIT_MS, signal, () => Promise.all(writes)).catch(() => undefined);
    }
  }

  async #storePending(): Promise<void> {
    if (this.#pending === undefined || this.#isDone) return;
    await this.deps.store.append(this.origin, this.#pending.block, this.#pending.cursor);
    this.#pending = undefined;
  }

  async #follow(signal: AbortSignal): Promise<void> {
    const { clock, log } = this.deps;
    let failures = 0;
    while (!this.#isDone && !signal.aborted) {
      try {
        // The backlog is read without `follow` first. A following read can pass over damage in the older part of the
        // log without any sign, whereas a read that ends notices it.
        await this.#copy('backlog', signal);
        while (!this.#isDone) await this.#copy('stream', signal);
      } catch (error) {
        if (signal.aborted || keepsNoLog(error)) return;
        reportBug(log, error);
        const fields = { 'task.id': this.origin.id, error: errorText(error) };
        if (failures === 0) log.warn(fields, 'cannot store the log of a task, will retry');
        failures++;
        await sleep(clock, backOffMs(failures, BACK_OFF), signal).catch(() => undefined);
      }
    }
  }

  async #copy(mode: CopyMode, signal: AbortSignal): Promise<void> {
    const { store, clock, oldestMs } = this.deps;
    this.#cursor ??= (await store.extent(this.origin.id))?.cursor ?? {};
    const cursor = this.#cursor;
    await this.flush();
    const isFirstRead = endOf(cursor) === 0;
    if (isFirstRead && mode === 'backlog') return;
    const follow = mode === 'stream';
    const observer: LogObserver = {
      // A read begins before the cursor, and so may meet an earlier gap again. Such a gap is not stored twice.
      addGap: async (gap) => (gap.toMs > endOf(cursor) ? store.addGap(this.origin, gap) : undefined),
      setUnreadable: (isUnreadable) => (this.#isUnreadable = isUnreadable),
    };
    const lines = isFirstRead
      ? containerLines(this.controller, { follow, sinceMs: await oldestMs(), observer }, signal)
      : linesAfter(this.controller, { cursor, follow, observer }, signal);
    const skips = new SkipDetector(clock.nowMs());
    const throttle = new LogThrottle(clock, BYTES_PER_SECOND_MAX);
    for await (const { timestamp, stream, data } of lines) {
      const atMs = msFromTimestamp(timestamp);
      const bytes = data.length + LINE_OVERHEAD_BYTES;
      if (follow && skips.isAfterPossibleSkip(atMs, bytes, clock.nowMs())) return;
      if (!this.#writer.hasRoom(atMs)) await this.flush();
      const isError = stream === LogStream.STDERR;
      this.#writer.add({ seconds: Number(timestamp?.seconds ?? 0), nanos: timestamp?.nanos ?? 0, isError, data });
      advance(cursor, stream, atMs);
      if (mode !== 'rest') await throttle.passed(bytes, signal);
    }
    signal.throwIfAborted();
    await this.flush();
    if (mode !== 'backlog') this.#isDone = true;
  }
}
