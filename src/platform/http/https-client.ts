import { isIP } from 'node:net';
import { connect, type ConnectionOptions } from 'node:tls';

import { Code, errorText, SwarmError, within } from '../../base/index.js';
import type { HttpsClient, HttpsTarget } from '../../ca/index.js';
import { SystemClock } from '../clock.js';
import { readAnswer, sendRequest } from './http-request.js';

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
    const options = {
      ...tlsOptions(target),
      method: 'POST',
      headers: { 'Content-Type': 'application/json', 'Content-Length': bytes.length },
    };
    return reach(target, signal, async (limited) => {
      const response = await sendRequest(url, { ...options, signal: limited }, bytes);
      return { status: response.statusCode ?? 0, body: await readAnswer(response, responseBytesMax) };
    });
  }

  async probe(target: HttpsTarget, signal: AbortSignal): Promise<void> {
    const { hostname, port } = httpsUrl(target.url);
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
    socket.on('error', reject);
    socket.on('close', () => reject(new Error('the connection was closed')));
    await reach(target, signal, () => promise).finally(() => socket.destroy());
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

function reach<T>(target: HttpsTarget, signal: AbortSignal, work: (signal: AbortSignal) => Promise<T>): Promise<T> {
  return within(new SystemClock(), target.timeoutMs, signal, work).catch((cause: unknown) => {
    signal.throwIfAborted();
    const text = `unable to perform certificate signing request: ${target.url}: ${errorText(cause)}`;
    throw new SwarmError(Code.UNAVAILABLE, text, { cause });
  });
}
