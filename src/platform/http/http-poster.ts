import { unescape } from 'node:querystring';

import { Code, SwarmError } from '../../base/index.js';
import type { HttpPost, HttpPoster } from '../../features/alerts/manager/index.js';
import { sendRequest } from './http-request.js';

/** By Node.js's code of the error. Its messages can contain the URL. */
const MEANINGS: readonly (readonly [RegExp, string])[] = [
  [/^ECONNREFUSED/, 'nothing listens at this port'],
  [/^ENOTFOUND|^EAI_/, 'the host name cannot be resolved'],
  [/UNREACH$|^ETIMEDOUT/, 'the host cannot be reached'],
  [/^ECONNRESET|^EPIPE|^HPE_/, 'the receiver gave no answer in HTTP'],
  [/^EPROTO|^ERR_SSL/, 'TLS failed; does the receiver expect http://?'],
  [/SELF_SIGNED|^UNABLE_TO/, "the receiver's certificate is not trusted; start swarmd with NODE_EXTRA_CA_CERTS=FILE"],
  [/CERT/, "the receiver's certificate is not valid"],
];

/** Uses one connection for each request, and reads only the head of the answer. */
export class NodeHttpPoster implements HttpPoster {
  async post(request: HttpPost, signal: AbortSignal): Promise<number> {
    try {
      return await send(request, signal);
    } catch (error) {
      signal.throwIfAborted();
      const { code = 'unknown' } = error as NodeJS.ErrnoException;
      const meaning = MEANINGS.find(([pattern]) => pattern.test(code))?.[1] ?? 'the request failed';
      throw new SwarmError(Code.UNAVAILABLE, `${meaning} (${code})`);
    }
  }
}

async function send({ url: text, method, headers, body }: HttpPost, signal: AbortSignal): Promise<number> {
  const url = new URL(text);
  // Node.js would refuse a password with a lone percent sign.
  const login = unescape(`${url.username}:${url.password}`);
  url.username = '';
  url.password = '';
  const auth = login === ':' ? undefined : login;
  const options = { method: method ?? 'POST', auth, headers: { 'User-Agent': 'swarmd', ...headers }, signal };
  const response = await sendRequest(url, options, body);
  response.destroy();
  return response.statusCode ?? 0;
}
