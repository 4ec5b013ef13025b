import { Resolver } from 'node:dns/promises';

import { Code, errorText, offAbort, onAbort, SwarmError } from '../../base/index.js';
import type { OutsideWeb, WebAnswer, WebRequest } from '../../features/proxy/manager/index.js';
import { readAnswer, sendRequest } from './http-request.js';

/** A chain of certificates has a few KiB. */
const ANSWER_BYTES_MAX = 256 * 1024;

/** Errors of a machine that has no route or no address of that family. */
const NO_ROUTE = ['ENETUNREACH', 'EADDRNOTAVAIL', 'EAFNOSUPPORT'];
const NO_RECORD = ['ENOTFOUND', 'ENODATA'];

export class NodeOutsideWeb implements OutsideWeb {
  async request({ url: text, method, body, roots, address }: WebRequest, signal: AbortSignal): Promise<WebAnswer> {
    const url = new URL(text);
    const content = body !== undefined && { 'Content-Type': 'application/jose+json' };
    const options = {
      method,
      signal,
      headers: { 'User-Agent': 'swarmd', Host: url.host, ...content },
      ...(roots && { ca: roots }),
      ...(address !== undefined && { hostname: address, rejectUnauthorized: false }),
    };
    try {
      const response = await sendRequest(url, options, body);
      const headers = Object.fromEntries(
        Object.entries(response.headers).map(([name, value]) => [name, String(value)]),
      );
      return {
        status: response.statusCode ?? 0,
        headers,
        body: (await readAnswer(response, ANSWER_BYTES_MAX)).toString(),
      };
    } catch (cause) {
      const { code = '' } = cause as NodeJS.ErrnoException;
      // The error of a host with several addresses has no message.
      const message = errorText(cause) || code;
      throw new SwarmError(NO_ROUTE.includes(code) ? Code.FAILED_PRECONDITION : Code.UNAVAILABLE, message, { cause });
    }
  }

  /** Asks DNS, as a CA does: /etc/hosts often gives a server's own name another address. A new resolver has no cache. */
  async addressesOf(name: string, signal: AbortSignal): Promise<readonly string[]> {
    const resolver = new Resolver({ timeout: 2_000, tries: 2 });
    const cancel = (): void => resolver.cancel();
    const orNone = (error: NodeJS.ErrnoException): string[] => {
      if (NO_RECORD.includes(error.code ?? '')) return [];
      throw error;
    };
    onAbort(signal, cancel);
    try {
      return (await Promise.all([resolver.resolve4(name).catch(orNone), resolver.resolve6(name).catch(orNone)])).flat();
    } finally {
      offAbort(signal, cancel);
      cancel();
    }
  }
}
