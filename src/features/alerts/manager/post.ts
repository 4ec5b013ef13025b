import { errorText, within, type Clock } from '../../../base/index.js';
import { messageOf, type Message, type Notice } from './message.js';
import type { Target } from './target.js';

const TRY_TIMEOUT_MS = 10_000;

/** The request of a heartbeat. Some receivers accept only GET. */
const BEAT = { method: 'GET', headers: {}, body: '' } as const;

export interface HttpPost extends Message {
  /** HTTP or HTTPS. A user and a password in it are sent as basic authentication. */
  readonly url: string;
  /** Default: POST. */
  readonly method?: 'GET';
}

export interface HttpPoster {
  /** Resolves with the status of the answer, and follows no redirect. Errors contain no part of the URL. */
  post(request: HttpPost, signal: AbortSignal): Promise<number>;
}

export interface PostDeps {
  /** If undefined, no receiver can be reached. */
  readonly poster?: HttpPoster;
  readonly clock: Clock;
  readonly clusterId: string;
}

/** Tries once. Resolves with what went wrong; empty if the receiver took the message. */
export async function post(
  { url, format }: Target,
  notices: readonly Notice[],
  { poster, clock, clusterId }: PostDeps,
  signal: AbortSignal,
): Promise<string> {
  if (poster === undefined) return 'this manager has no HTTP client';
  const request = { url, ...(format === 'heartbeat' ? BEAT : messageOf(format, notices, clusterId)) };
  try {
    const status = await within(clock, TRY_TIMEOUT_MS, signal, (limited) => poster.post(request, limited));
    return status >= 200 && status < 300 ? '' : `HTTP ${status}: ${meaningOf(status, format)}`;
  } catch (error) {
    signal.throwIfAborted();
    return errorText(error);
  }
}

/** Explains an HTTP status. The receiver's own response is not shown, because it often repeats the URL. */
function meaningOf(status: number, format: string): string {
  if (status < 400) return 'redirects are not followed; give the final URL';
  if (status === 401 || status === 403) return 'the receiver requires a different password or token in the URL';
  if (status === 404 || status === 405 || status === 410) return 'the receiver does not accept messages at this URL';
  if (status === 429) return 'the receiver is rate limiting messages';
  return status < 500 ? `the receiver refuses the message; is ${format} its format?` : 'the receiver has failed';
}
