import { promisify } from 'node:util';
import { gunzip } from 'node:zlib';

import { Code, errorText, invalid, readJson, toSwarmError } from '../base/index.js';
import { ApiError } from '../engine-api/http/api-error.js';
import type { HttpResponse, IncomingRequest } from '../engine-api/index.js';
import type { Refusal } from './model/details.js';

/** Request bodies contain only codes and small actions. */
const BODY_BYTES_MAX = 10_000;

const STATUS: Partial<Record<Code, number>> = {
  [Code.INVALID_ARGUMENT]: 400,
  [Code.PERMISSION_DENIED]: 403,
  [Code.NOT_FOUND]: 404,
  [Code.FAILED_PRECONDITION]: 409,
  [Code.ABORTED]: 409,
  [Code.UNAVAILABLE]: 503,
  [Code.DEADLINE_EXCEEDED]: 503,
};

const unpack = promisify(gunzip);

export async function bodyOf(request: IncomingRequest): Promise<object> {
  const body = await request.body();
  request.signal.throwIfAborted();
  if (body.length > BODY_BYTES_MAX) throw new ApiError('too-large', 'the request is too large');
  const value = readJson(new TextDecoder().decode(body));
  if (typeof value === 'object' && value !== null) return value;
  throw invalid('the request must be an object in JSON');
}

export function events(body: AsyncIterable<string | Uint8Array>): HttpResponse {
  // Keeps proxies from buffering the stream.
  return { status: 200, headers: { 'Content-Type': 'text/event-stream', 'X-Accel-Buffering': 'no' }, body };
}

export function takesGzip(headers: IncomingRequest['headers']): boolean {
  return /\bgzip\b/.test(headers.get('accept-encoding') ?? '');
}

/** JSON that was compressed once for all browsers. */
export async function packedJson(packed: Uint8Array, headers: ReadonlyMap<string, string>): Promise<HttpResponse> {
  const type = { 'Content-Type': 'application/json' };
  if (!takesGzip(headers)) {
    return { status: 200, headers: type, body: await unpack(packed) };
  }
  return { status: 200, headers: { ...type, 'Content-Encoding': 'gzip' }, body: packed };
}

export function json(value: object): HttpResponse {
  return { status: 200, headers: { 'Content-Type': 'application/json' }, body: JSON.stringify(value) };
}

export function refused(status: number, error: string): HttpResponse {
  return { ...json({ error } satisfies Refusal), status };
}

export function refusal(error: unknown): HttpResponse {
  if (error instanceof ApiError && error.kind === 'too-large') return refused(413, error.message);
  return refused(STATUS[toSwarmError(error).code] ?? 500, errorText(error));
}
