import type { Refusal } from '../model/details.js';

/** An error response from the server. */
export class Refused extends Error {
  constructor(
    readonly status: number,
    message: string,
  ) {
    super(message);
  }
}

/**
 * How often a query is sent if the browser gets no answer. Browsers break off requests when the machine's networks
 * change, and on a machine with an engine each new container changes them.
 */
const ATTEMPTS_MAX = 5;
const RETRY_MS = 300;

/**
 * Sends a query to the server. Throws {@link Refused} with the server's message, or another error if it does not
 * respond.
 */
export function ask<T>(path: string, signal?: AbortSignal): Promise<T> {
  return repeated(async () => (await (await answer(path, signal === undefined ? {} : { signal })).json()) as T, signal);
}

/** Repeats a request that got no answer. It must be harmless if it arrives twice. */
export async function repeated<T>(request: () => Promise<T>, signal?: AbortSignal): Promise<T> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await request();
    } catch (error) {
      if (error instanceof Refused || signal?.aborted === true || attempt === ATTEMPTS_MAX) throw error;
      await new Promise((resolve) => setTimeout(resolve, RETRY_MS * attempt));
    }
  }
}

/** Sends a request that changes the swarm or this session. */
export async function send(path: string, body: object, signal?: AbortSignal): Promise<Response> {
  const headers = { 'Content-Type': 'application/json' };
  return answer(path, {
    method: 'POST',
    headers,
    body: JSON.stringify(body),
    ...(signal === undefined ? {} : { signal }),
  });
}

async function answer(path: string, options: RequestInit): Promise<Response> {
  const response = await fetch(path, options);
  if (response.ok) return response;
  const told = (await response.json().catch(() => undefined)) as Refusal | undefined;
  throw new Refused(response.status, told?.error ?? `the server answered ${response.status}`);
}

export function errorText(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}
