import { errorText, LinkedController, onAbort, type Clock } from '../base/index.js';
import type { HttpResponse } from '../engine-api/index.js';
import { EXPIRED, type LoginSession } from './access.js';
import { refusal, refused } from './http.js';

type Chunks = AsyncIterable<string | Uint8Array>;

interface Request {
  readonly session: LoginSession;
  readonly signal: AbortSignal;
  readonly clock: Clock;
  readonly linkHint: string;
}

/** Answers only while the session lasts. After that, a stream ends with the event `closed` and the reason. */
export async function answerInSession(
  { session, signal, clock, linkHint }: Request,
  answer: (signal: AbortSignal) => Promise<HttpResponse>,
): Promise<HttpResponse> {
  const link = new LinkedController(signal, session.signal);
  const leftMs = session.endsMs - clock.monotonicMs();
  const timer = Number.isFinite(leftMs) ? clock.setTimer(leftMs, () => session.end(EXPIRED)) : undefined;
  const release = (): void => {
    timer?.cancel();
    link[Symbol.dispose]();
  };
  // A stream whose browser has left may never be read.
  if (link.signal.aborted) release();
  else onAbort(link.signal, release);
  const reason = (): string => `${errorText(session.signal.reason)}; please open a new link: ${linkHint}`;

  async function* whileOpen(chunks: Chunks): Chunks {
    try {
      for await (const chunk of chunks) {
        if (link.signal.aborted) break;
        yield chunk;
      }
    } finally {
      release();
    }
    if (session.signal.aborted) yield `event: closed\ndata: ${JSON.stringify(reason())}\n\n`;
  }

  const response = await answer(link.signal).catch(refusal);
  const { body } = response;
  if (typeof body === 'object' && Symbol.asyncIterator in body) return { ...response, body: whileOpen(body) };
  release();
  return session.signal.aborted && body !== undefined ? refused(401, reason()) : response;
}
