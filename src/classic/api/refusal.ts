import { Code, SwarmError, toSwarmError } from '../../base/index.js';
import { ApiError, type HttpResponse } from '../../engine-api/index.js';

/** HTTP statuses of the manager's own errors; all others are 500. */
const STATUS: Partial<Readonly<Record<Code, number>>> = {
  [Code.INVALID_ARGUMENT]: 400,
  [Code.UNAUTHENTICATED]: 401,
  [Code.PERMISSION_DENIED]: 403,
  [Code.NOT_FOUND]: 404,
  [Code.ALREADY_EXISTS]: 409,
  [Code.UNIMPLEMENTED]: 501,
};

/** Status and message for any thrown value. An engine's refusal keeps its own status. */
export function describeError(error: unknown): { readonly status: number; readonly message: string } {
  if (error instanceof ApiError) return { status: error.status, message: error.message };
  const { code, details, message } = toSwarmError(error);
  const { status } = details;
  if (typeof status === 'number' && status >= 400) return { status, message };
  return { status: STATUS[code] ?? 500, message };
}

/** An error as clients of classic Swarm expect it: plain text. */
export function plainError(status: number, message: string): HttpResponse {
  const headers = { 'Content-Type': 'text/plain; charset=utf-8', 'X-Content-Type-Options': 'nosniff' };
  return { status, headers, body: `${message}\n` };
}

/** The response to a request that failed. */
export function refusalOf(error: unknown): HttpResponse {
  const { status, message } = describeError(error);
  return status === 304 ? { status } : plainError(status, message);
}

/** An error with the status 404. */
export function missing(message: string): SwarmError {
  return new SwarmError(Code.NOT_FOUND, message);
}
