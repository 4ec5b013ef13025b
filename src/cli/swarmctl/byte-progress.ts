import { humanSize } from './render/human.js';
import type { Session } from './session.js';

/** Minimum time between two updates of the progress: on a terminal, and as lines of a log. */
const TERMINAL_PERIOD_MS = 500;
const LOG_PERIOD_MS = 10_000;

const CLEAR_LINE = '\r\u001b[K';

/** Passes data on, and shows on standard error how much has passed. Short transfers show nothing. */
export async function* withProgress(
  { terminal, clock }: Pick<Session, 'terminal' | 'clock'>,
  chunks: AsyncIterable<Uint8Array>,
  what: string,
): AsyncGenerator<Uint8Array, void, undefined> {
  const isTerminal = terminal.errorColumns !== undefined;
  const startMs = clock.monotonicMs();
  let shownMs = startMs;
  let bytes = 0;
  try {
    for await (const chunk of chunks) {
      yield chunk;
      bytes += chunk.length;
      if (clock.monotonicMs() - shownMs < (isTerminal ? TERMINAL_PERIOD_MS : LOG_PERIOD_MS)) continue;
      shownMs = clock.monotonicMs();
      const rate = humanSize(BigInt(Math.round((bytes * 1_000) / (shownMs - startMs))));
      const line = `${what}: ${humanSize(BigInt(bytes))}, ${rate}/s`;
      await terminal.writeError(isTerminal ? `${CLEAR_LINE}${line}` : `${line}\n`);
    }
  } finally {
    if (isTerminal && shownMs !== startMs) await terminal.writeError(CLEAR_LINE);
  }
}
