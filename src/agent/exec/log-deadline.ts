import { Code, LinkedController, SwarmError, untilAborted, type Clock } from '../../base/index.js';

/**
 * Passes on the lines of a read, and throws DeadlineExceeded if it has to wait too long for the next one. The time that
 * the consumer takes does not count.
 */
export async function* withIdleTimeout<Line>(
  clock: Clock,
  timeoutMs: number,
  signal: AbortSignal,
  read: (signal: AbortSignal) => AsyncIterable<Line>,
): AsyncGenerator<Line, void, undefined> {
  using reading = new LinkedController(signal);
  let waitingSinceMs: number | undefined = clock.monotonicMs();
  // One timer serves the whole read, because a timer for each line would be slow.
  const check = (): void => {
    const waitedMs = waitingSinceMs === undefined ? 0 : clock.monotonicMs() - waitingSinceMs;
    if (waitedMs < timeoutMs) timer = clock.setTimer(timeoutMs - waitedMs, check);
    else reading.abort(new SwarmError(Code.DEADLINE_EXCEEDED, `the engine sent no line for ${timeoutMs / 1000} s`));
  };
  let timer = clock.setTimer(timeoutMs, check);
  try {
    for await (const line of untilAborted(read(reading.signal), reading.signal)) {
      waitingSinceMs = undefined;
      yield line;
      waitingSinceMs = clock.monotonicMs();
    }
  } finally {
    timer.cancel();
  }
}
