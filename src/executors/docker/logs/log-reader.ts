import {
  LogThrottle,
  type ControllerLogMessage as Line,
  type LogObserver,
  type LogSelection,
} from '../../../agent/exec/index.js';
import { LogStream } from '../../../api/index.js';
import {
  backOffMs,
  canceled,
  Code,
  delayOnGrid,
  isSwarmError,
  LinkedController,
  sleep,
  type Clock,
} from '../../../base/index.js';
import { isSameLine, LogPosition, timeOf } from './log-position.js';
import {
  isErrorInStream,
  isPadding,
  LogReads,
  type ContainerState,
  type EngineLog,
  type LogRequest,
  type TailHangs,
} from './log-reads.js';

const EMPTIED = "the container's log was rotated or emptied before the node had read it";
const DAMAGED = "the container's log was damaged, for example by a full disk";
const REMOVED = 'the container was removed before the node had read its log';

/** A silent stream is compared with the log after one period, and then less and less often. */
const SILENCE_PERIOD_MS = 10_000;
const SILENCE_BACK_OFF = { factorMs: SILENCE_PERIOD_MS, maxMs: 120_000 };

/** How long a line may take from the log to the stream. */
const STREAM_LAG_MS = 1_000;

/** The wait between polls, which grows while they find nothing. It is also many times as long as a poll has taken. */
const POLL_BACK_OFF = { factorMs: 500, maxMs: 10_000 };
const POLL_REST_FACTOR = 5;
const COSTLY_POLL_MS = 30_000;

/** How long the log is polled after its stream has broken repeatedly. A stream that lasts resets the count. */
const STREAM_BACK_OFF = { factorMs: 10_000, maxMs: 600_000 };
const LASTING_STREAM_MS = 60_000;

/** The number of last lines in which a new stream looks for the position. */
const REJOIN_LINES = 200;

/** A read has reached the end of a running container's log if its last line is this fresh. */
const FRESH_MS = 100;

/** A larger tail is not cut in memory. */
const CUT_LINES_MAX = 100_000;

type Lines<Result = void> = AsyncGenerator<Line, Result, undefined>;

interface ReaderDeps {
  readonly log: EngineLog;
  readonly hangs: TailHangs;
  readonly clock: Clock;
  readonly observer?: LogObserver | undefined;
}

/**
 * One reader of a container's log. It makes a single request while that works. If the engine stops delivering lines,
 * as `log-reads.ts` describes, it polls for the lines after its position, and tells the observer what it has skipped.
 */
export class LogReader {
  readonly #openedMs: number;
  readonly #position: LogPosition;
  readonly #reads: LogReads;
  /** Whether the engine has ended a stream by itself, and the log has not been read to its end since. */
  #hasBroken = false;
  #isUnreadable = false;
  /** Whether the last poll found the position among the last lines, as it does in an intact log. */
  #isInStep = true;
  /** How long the engine has worked for the last poll. */
  #pollCostMs = 0;

  constructor(
    private readonly selection: LogSelection,
    state: ContainerState,
    private readonly deps: ReaderDeps,
  ) {
    this.#openedMs = deps.clock.nowMs();
    this.#position = new LogPosition(Math.max(selection.sinceMs, selection.tail === 0 ? this.#openedMs : 0));
    this.#reads = new LogReads(deps.log, state, deps.hangs, deps.clock);
  }

  async *lines(signal: AbortSignal): Lines {
    const { follow, stdout, stderr } = this.selection;
    const throttle = new LogThrottle(this.deps.clock);
    for await (const line of follow ? this.#follow(signal) : this.#readOnce(signal)) {
      if (line.stream === LogStream.STDERR ? stderr : stdout) yield line;
      await throttle.passed(line.data.length, signal);
    }
  }

  async *#readOnce(signal: AbortSignal): Lines {
    const { tail, sinceMs } = this.selection;
    for await (const line of this.#reads.read({ tail, sinceMs }, signal)) yield this.#take(line);
    const isFresh = this.#reads.state === 'running' && Math.abs(this.#openedMs - this.#position.timeMs) < FRESH_MS;
    const hasReachedEnd = this.#position.count === tail || (this.#position.count > 0 && isFresh);
    if (!hasReachedEnd) yield* this.#poll(signal);
  }

  /** Alternates between a stream and polls until the container has ended. It outlasts a restart of the engine. */
  async *#follow(signal: AbortSignal): Lines {
    const { log, clock, observer } = this.deps;
    const { tail, sinceMs } = this.selection;
    const onlyPolls = log.isCostlyToFollow && observer !== undefined;
    const wouldHang = tail !== undefined && this.#reads.tailHangs;
    let request: LogRequest | undefined = onlyPolls || wouldHang ? undefined : { tail, sinceMs };
    let isFirstStream = true;
    let breaks = 0;
    let nextStreamMs = 0;
    let emptyPolls = 0;
    for (;;) {
      const wasPolling = request === undefined;
      let polledLines = 0;
      try {
        if (request !== undefined) {
          const startMs = clock.monotonicMs();
          yield* this.#stream(request, isFirstStream, signal);
          breaks = clock.monotonicMs() - startMs > LASTING_STREAM_MS ? 0 : breaks;
          nextStreamMs = clock.monotonicMs() + backOffMs(breaks++, STREAM_BACK_OFF);
        }
        this.#reads.state = await log.state(signal);
        if (this.#reads.state === 'removed') return wasPolling ? await this.#reportGap(REMOVED) : undefined;
        const countBefore = this.#position.count;
        yield* this.#poll(signal);
        if (this.#reads.state === 'stopped') return;
        polledLines = this.#position.count - countBefore;
      } catch (error) {
        if (!isSwarmError(error, Code.UNAVAILABLE)) throw error;
        this.#hasBroken = false;
        this.#isInStep = false;
      }
      isFirstStream = false;
      emptyPolls = polledLines > 0 ? 0 : emptyPolls + 1;
      const mayStream = !onlyPolls && this.#isInStep && clock.monotonicMs() >= nextStreamMs;
      request = mayStream ? this.#rejoinRequest(polledLines) : undefined;
      const restMs = onlyPolls ? COSTLY_POLL_MS : backOffMs(emptyPolls + 1, POLL_BACK_OFF);
      if (!mayStream) await sleep(clock, Math.max(restMs, POLL_REST_FACTOR * this.#pollCostMs), signal);
    }
  }

  /** The last lines are cheap to find, but a busy container would push the position out of them. */
  #rejoinRequest(polledLines: number): LogRequest {
    return polledLines < REJOIN_LINES ? { tail: REJOIN_LINES } : this.#fromPosition();
  }

  #fromPosition(): LogRequest {
    const { count, timeMs } = this.#position;
    return { sinceMs: count === 0 ? timeMs : Math.floor(timeMs) - 1 };
  }

  /** Follows the log until the engine ends the stream, stalls, or has skipped the position. */
  async *#stream(request: LogRequest, isFirst: boolean, signal: AbortSignal): Lines {
    const position = this.#position;
    const isAtPosition = position.matcher();
    let hasJoined = isFirst;
    let hasReadLine = false;
    let isWaiting = true;
    using stream = new LinkedController(signal);
    const endStream = (): void => stream.abort(canceled('the stream of a log'));
    // An error of the watch is ignored, because the next poll meets the same one.
    const watch = this.#untilStalled(() => isWaiting, stream.signal).then(endStream, endStream);
    try {
      for await (const line of this.deps.log.read({ ...request, follow: true }, stream.signal)) {
        if (isPadding(line)) break;
        if (!hasJoined && !position.precedes(line)) {
          hasJoined = isAtPosition(line);
          hasReadLine = true;
          continue;
        }
        // A position before the first line is reached by any line that is older.
        hasJoined ||= position.count === 0 && hasReadLine;
        if (!hasJoined) return;
        isWaiting = false;
        yield this.#take(line);
        isWaiting = true;
      }
      this.#hasBroken = true;
    } catch (error) {
      signal.throwIfAborted();
      if (isErrorInStream(error)) this.#hasBroken = true;
      else if (!stream.signal.aborted) throw error;
    } finally {
      endStream();
      await watch;
    }
  }

  /** Resolves when a silent stream disagrees with the log. It asks the engine only if the log's file may have changed. */
  async #untilStalled(isWaiting: () => boolean, signal: AbortSignal): Promise<void> {
    const { clock, log } = this.deps;
    let checks = 0;
    let silentMs = 0;
    let agreedState: string | undefined;
    for (;;) {
      const { count } = this.#position;
      const isSilent = (): boolean => isWaiting() && this.#position.count === count;
      await sleep(clock, delayOnGrid(clock, SILENCE_PERIOD_MS), signal);
      silentMs = isSilent() ? silentMs + SILENCE_PERIOD_MS : 0;
      if (silentMs === 0) checks = 0;
      if (silentMs < backOffMs(checks + 1, SILENCE_BACK_OFF)) continue;
      checks++;
      silentMs = 0;
      const state = await log.fileState?.();
      const isUnchanged = state !== undefined && state === agreedState;
      if (isUnchanged || (await this.#isAtEnd(signal))) {
        agreedState = state;
        continue;
      }
      await sleep(clock, STREAM_LAG_MS, signal);
      if (isSilent()) return;
    }
  }

  async #isAtEnd(signal: AbortSignal): Promise<boolean> {
    const newest = await this.#reads.firstLine({ tail: 1 }, signal);
    if (this.#reads.tailHangs) return false;
    if (this.#position.count > 0) return newest !== undefined && this.#position.isLastLine(newest);
    const line = newest ?? (await this.#reads.firstLine(this.#fromPosition(), signal));
    return line === undefined || !this.#position.precedes(line);
  }

  /** The lines after the position. Before the first line, that is the tail which the reader has asked for. */
  #poll(signal: AbortSignal): Lines {
    const { tail = Infinity } = this.selection;
    const lines = this.#unread(signal);
    return this.#position.count === 0 && tail <= CUT_LINES_MAX ? lastOf(lines, tail, this.#openedMs) : lines;
  }

  /** Takes what it can from the end of the log, and reads forward from the position for the rest. */
  async *#unread(signal: AbortSignal): Lines {
    const { clock, observer } = this.deps;
    const reads = this.#reads;
    const countBefore = this.#position.count;
    const startMs = clock.monotonicMs();
    const tail = await reads.unreadTail(this.#position, signal);
    this.#pollCostMs = reads.tailHangs ? 0 : clock.monotonicMs() - startMs;
    const rest = tail.isComplete ? tail.lines : yield* this.#readUpTo(tail.lines, signal);
    for (const line of rest) yield this.#take(line);

    const hasSeenEnd = tail.isComplete || tail.lines.length > 0;
    const hasAdvanced = this.#position.count > countBefore;
    if (hasSeenEnd || (this.#isUnreadable && hasAdvanced)) this.#hasBroken = false;
    this.#isInStep = tail.isComplete;
    this.#isUnreadable = reads.state === 'running' && this.#hasBroken && !hasAdvanced && !reads.tailHangs;
    observer?.setUnreadable(this.#isUnreadable);
    if (hasSeenEnd) return;
    const isLastPoll = !this.selection.follow || reads.state !== 'running';
    if (isLastPoll && reads.engineError !== undefined) throw reads.engineError;
    if (reads.state === 'stopped' && this.#position.count > 0) await this.#reportGap(DAMAGED);
  }

  /** Reads from the position up to the last lines of the log, which may be none. Returns those that are still unread. */
  async *#readUpTo(lastLines: readonly Line[], signal: AbortSignal): Lines<readonly Line[]> {
    const { clock } = this.deps;
    const position = this.#position;
    const isAtPosition = position.matcher();
    const lastTimes = new Set(lastLines.map(timeOf));
    const startMs = clock.monotonicMs();
    let firstLineMs: number | undefined;
    let hasJoined = position.count === 0;
    for await (const line of this.#reads.read(this.#fromPosition(), signal)) {
      firstLineMs ??= clock.monotonicMs();
      if (!hasJoined && !position.precedes(line)) {
        hasJoined = isAtPosition(line);
        continue;
      }
      if (!hasJoined) await this.#reportGap(EMPTIED, line);
      hasJoined = true;
      const index = lastTimes.has(timeOf(line)) ? lastLines.findIndex((other) => isSameLine(line, other)) : -1;
      if (index === 0) return lastLines;
      // The engine has skipped the rest of a damaged file, and goes on with the next one.
      if (index > 0) break;
      yield this.#take(line);
    }
    this.#pollCostMs += (firstLineMs ?? clock.monotonicMs()) - startMs;
    const rest = position.fromFirstNewer(lastLines);
    if (rest[0] !== undefined) await this.#reportGap(DAMAGED, rest[0]);
    return rest;
  }

  #take(line: Line): Line {
    this.#position.advance(line);
    return line;
  }

  /** Lines may be missing from the position up to the next line, or else up to now. */
  async #reportGap(reason: string, next?: Line): Promise<void> {
    const toMs = next === undefined ? this.deps.clock.nowMs() : timeOf(next);
    await this.deps.observer?.addGap({ fromMs: this.#position.timeMs, toMs, reason });
  }
}

/** The last `count` lines from before a time, and all later ones. */
async function* lastOf(lines: AsyncIterable<Line>, count: number, endMs: number): Lines {
  let earlier: Line[] = [];
  const lastEarlier = (): Line[] => earlier.splice(0).slice(count === 0 ? Infinity : -count);
  for await (const line of lines) {
    if (timeOf(line) > endMs) yield* [...lastEarlier(), line];
    else if (earlier.push(line) > 2 * count) earlier = lastEarlier();
  }
  yield* lastEarlier();
}
