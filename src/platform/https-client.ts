import { isIP } from 'node:net';
import { connect, type ConnectionOptions } from 'node:tls';

import { Code, errorText, SwarmError } from '../base/index.js';
import type { HttpsClient, HttpsTarget } from '../ca/index.js';
import { readAnswer, sendRequest, TimeLimit } from './http-request.js';

const HTTPS_PORT = 443;

/** HTTPS with client certificates. Uses one connection per request and follows no redirects. */
export class NodeHttpsClient implements HttpsClient {
  async postJson(
    target: HttpsTarget,
    body: string,
    responseBytesMax: number,
    signal: AbortSignal,
  ): Promise<{ readonly status: number; readonly body: Uint8Array }> {
    const url = httpsUrl(target.url);
    const bytes = Buffer.from(body);
    using limit = new TimeLimit(target.timeoutMs, signal);
    const options = {
      ...tlsOptions(target),
      method: 'POST',
      headers: { 'Content-Type': 'application/json', 'Content-Length': bytes.length },
      signal: limit.signal,
    };
    try {
      const response = await sendRequest(url, options, bytes);
      return { status: response.statusCode ?? 0, body: await readAnswer(response, responseBytesMax) };
    } catch (error) {
      throw unavailable(target, signal, limit.signal.aborted ? limit.signal.reason : error);
    }
  }

  async probe(target: HttpsTarget, signal: AbortSignal): Promise<void> {
    const { hostname, port } = httpsUrl(target.url);
    using limit = new TimeLimit(target.timeoutMs, signal);
    const { promise, resolve, reject } = Promise.withResolvers<void>();
    // A URL has IPv6 addresses in brackets.
    const host = hostname.replace(/^\[|\]$/g, '');
    const options: ConnectionOptions = {
      ...tlsOptions(target),
      host,
      // Proxies select their certificate by this name.
      ...(isIP(host) === 0 ? { servername: host } : {}),
      port: port === '' ? HTTPS_PORT : Number(port),
    };
    const socket = connect(options, () => resolve());
    const onAbort = (): void => reject(limit.signal.reason as Error);
    socket.on('error', reject);
    socket.on('close', () => reject(new Error('the connection was closed')));
    limit.signal.addEventListener('abort', onAbort, { once: true });
    if (signal.aborted) onAbort();
    try {
      await promise;
    } catch (error) {
      throw unavailable(target, signal, error);
    } finally {
      socket.destroy();
    }
  }
}

function httpsUrl(text: string): URL {
  if (URL.canParse(text)) {
    const url = new URL(text);
    if (url.protocol === 'https:') return url;
  }
  throw new SwarmError(Code.INVALID_ARGUMENT, `${JSON.stringify(text)} is not a URL that begins with https://`);
}

function tlsOptions({ rootsPem, certificatePem, privateKeyPem }: HttpsTarget) {
  return { ca: rootsPem, cert: certificatePem, key: privateKeyPem, minVersion: 'TLSv1.2' } as const;
}

function unavailable({ url }: HttpsTarget, signal: AbortSignal, error: unknown): unknown {
  if (signal.aborted) return signal.reason;
  return new SwarmError(
    Code.UNAVAILABLE,
    `unable to perform certificate signing request: ${url}: ${errorText(error)}`,
    { cause: error },
  );
}
