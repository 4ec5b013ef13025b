import { request as requestPlain, type IncomingMessage } from 'node:http';
import { request as requestTls, type RequestOptions } from 'node:https';

import { refusal } from '../../base/index.js';

/** Sends one request on a connection of its own, and follows no redirect. Resolves with the head of the answer. */
export function sendRequest(url: URL, options: RequestOptions, body?: string | Uint8Array): Promise<IncomingMessage> {
  const request = url.protocol === 'https:' ? requestTls : requestPlain;
  return new Promise((resolve, reject) => {
    request(url, { ...options, agent: false }, resolve)
      .on('error', reject)
      .end(body);
  });
}

/** Reads the body of an answer, and fails as soon as it is too large. */
export async function readAnswer(response: IncomingMessage, bytesMax: number): Promise<Buffer> {
  const chunks: Buffer[] = [];
  let length = 0;
  for await (const chunk of response as AsyncIterable<Buffer>) {
    length += chunk.length;
    if (length > bytesMax) throw refusal(`the answer is larger than ${bytesMax} bytes`);
    chunks.push(chunk);
  }
  return Buffer.concat(chunks);
}

/** The status of a HEAD request at this address. Nothing secret is sent and nothing is read, so any certificate will do. */
export async function askLink(url: URL, address: string, signal: AbortSignal): Promise<number> {
  const options = { hostname: address, method: 'HEAD', headers: { Host: url.host }, rejectUnauthorized: false, signal };
  const response = await sendRequest(url, options);
  response.destroy();
  return response.statusCode ?? 0;
}
