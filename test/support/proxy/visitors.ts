import { setTimeout as delay } from 'node:timers/promises';

import { expect } from 'vitest';

import { eventually } from '../networks/probes.js';
import { HEAVY, TIMEOUT_MS } from '../runner/time-limits.js';

const PAUSE_MS = 500;

/** Returns the page, or why there is none. With a body, the request is a POST. */
export async function visit(url: string, body?: string): Promise<string> {
  try {
    const post = body === undefined ? {} : { method: 'POST', body };
    const response = await fetch(url, { signal: AbortSignal.timeout(TIMEOUT_MS), ...post });
    return response.ok ? await response.text() : `${url}: status ${response.status}`;
  } catch (error) {
    return `${url}: ${String(error)} (${String((error as Error).cause)})`;
  }
}

export function waitForPage(urls: readonly string[], page: string): Promise<void> {
  return eventually(async () => {
    for (const url of urls) expect(await visit(url)).toBe(page);
  }, HEAVY);
}

/** Visits each URL before, during and after the action. Returns the distinct answers, in the order of their arrival. */
export async function pagesDuring(urls: readonly string[], action: () => Promise<unknown>): Promise<readonly string[]> {
  const pages = new Set(await Promise.all(urls.map((url) => visit(url))));
  const done = new AbortController();
  const visitors = urls.map(async (url) => {
    while (!done.signal.aborted) {
      pages.add(await visit(url));
      await delay(PAUSE_MS);
    }
    pages.add(await visit(url));
  });
  await Promise.all([action().finally(() => done.abort()), ...visitors]);
  return [...pages];
}
