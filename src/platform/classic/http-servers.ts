import type { IncomingMessage } from 'node:http';

import { Code, errorText, SwarmError } from '../../base/index.js';
import type { ClientTls, HttpCall, HttpReply, HttpService } from '../../classic/discovery/index.js';
import { readAnswer, sendRequest } from '../http/http-request.js';

/** Maximum size of a response. Ten thousand engines need a tenth of it. */
const REPLY_BYTES_MAX = 16 * 2 ** 20;

/** Settings for every call. */
export interface HttpServersOptions {
  /** For https servers. */
  readonly tls?: ClientTls;
  readonly headers?: Readonly<Record<string, string>>;
}

/** One service on several servers: the one that worked last is asked first. Each call has its own connection. */
export class HttpServers implements HttpService {
  readonly #urls: readonly string[];
  readonly #options: HttpServersOptions;
  #first = 0;

  constructor(urls: readonly string[], options: HttpServersOptions) {
    this.#urls = urls;
    this.#options = options;
  }

  async call(call: HttpCall, signal: AbortSignal): Promise<HttpReply> {
    const response = await this.#open(call, signal);
    const body = await readAnswer(response, REPLY_BYTES_MAX).catch((error: unknown) => {
      throw unavailable([`the answer was cut short: ${errorText(error)}`], error, signal);
    });
    const headers = Object.entries(response.headers).map(([name, value]) => [name, String(value)]);
    return {
      status: response.statusCode ?? 0,
      headers: Object.fromEntries(headers) as HttpReply['headers'],
      text: body.toString(),
    };
  }

  async *lines(call: HttpCall, signal: AbortSignal): AsyncGenerator<string, void, undefined> {
    const response = await this.#open(call, signal);
    let rest = '';
    for await (const chunk of response.setEncoding('utf8') as AsyncIterable<string>) {
      const lines = (rest + chunk).split('\n');
      rest = lines.pop() ?? '';
      yield* lines.filter((line) => line !== '');
      if (rest.length > REPLY_BYTES_MAX) throw unavailable([`a line is longer than ${REPLY_BYTES_MAX} characters`]);
    }
    if (rest !== '') yield rest;
  }

  /**
   * Asks one server after the other until one responds with a status below 500, as etcd's client does. If none does,
   * returns the last error response.
   */
  async #open(call: HttpCall, signal: AbortSignal): Promise<IncomingMessage> {
    const problems: string[] = [];
    let cause: unknown;
    let response: IncomingMessage | undefined;
    const first = this.#first;
    for (const step of this.#urls.keys()) {
      const at = (first + step) % this.#urls.length;
      const url = this.#urls[at] ?? '';
      try {
        const next = await this.#ask(url, call, signal);
        response?.destroy();
        response = next;
        if ((response.statusCode ?? 0) < 500) return response;
      } catch (error) {
        problems.push(`${url}: ${this.#reasonOf(error)}`);
        cause = error;
      }
      // Also after a timeout, so that the next call asks another server. A concurrent call may have moved on already.
      if (this.#first === at) this.#first = (at + 1) % this.#urls.length;
      signal.throwIfAborted();
    }
    if (response === undefined) throw unavailable(problems, cause);
    return response;
  }

  /** For untrusted certificates, Node.js gives advice that is meant for programmers. */
  #reasonOf(error: unknown): string {
    const [reason = '', advice] = errorText(error).split('; if the root CA is installed locally');
    const isUntrusted = advice !== undefined || /self-signed certificate/.test(reason);
    if (!isUntrusted || this.#options.tls !== undefined) return reason;
    return `${reason}: name its authority with --discovery-opt token.cacertfile=FILE`;
  }

  #ask(url: string, { method, path, headers, body = '' }: HttpCall, signal: AbortSignal): Promise<IncomingMessage> {
    const bytes = Buffer.from(body);
    const { tls, headers: ours } = this.#options;
    const length = method === 'GET' ? {} : { 'Content-Length': bytes.length };
    const options = { method, signal, headers: { ...ours, ...headers, ...length } };
    return sendRequest(new URL(`${url}${path}`), { ...options, ...tls, minVersion: 'TLSv1.2' }, bytes);
  }
}

function unavailable(problems: readonly string[], cause?: unknown, signal?: AbortSignal): unknown {
  if (signal?.aborted === true) return signal.reason;
  return new SwarmError(Code.UNAVAILABLE, `no server answers: ${problems.join('; ')}`, { cause });
}
