import { useEffect, useState } from 'preact/hooks';

import { ask, errorText } from './api.js';

/** How soon a query that is due notices that its tab has become visible. */
const HIDDEN_MS = 2_000;

/**
 * The answer to a query that is repeated while a view shows it and the tab is visible. Undefined before the first one.
 *
 * @param path undefined for no query
 * @param firstMs the time between the first two
 * @param refreshKey when it changes, the query is repeated at once
 * @param failed the answer to show after an error
 */
export function usePolled<T>(
  path: string | undefined,
  {
    periodMs,
    firstMs = periodMs,
    refreshKey,
  }: { readonly periodMs: number; readonly firstMs?: number; readonly refreshKey?: string },
  failed: (reason: string) => T,
): T | undefined {
  const [answer, setAnswer] = useState<T>();
  useEffect(() => {
    if (path === undefined) return undefined;
    const stop = new AbortController();
    let timer: number | undefined;
    const poll = async (waitMs: number): Promise<void> => {
      const isHidden = document.hidden;
      if (!isHidden) {
        const found = await ask<T>(path, stop.signal).catch((error: unknown) => failed(errorText(error)));
        if (stop.signal.aborted) return;
        setAnswer(() => found);
      }
      timer = setTimeout(() => void poll(periodMs), isHidden ? Math.min(waitMs, HIDDEN_MS) : waitMs);
    };
    void poll(firstMs);
    return () => {
      stop.abort();
      clearTimeout(timer);
    };
  }, [path, refreshKey]);
  return answer;
}
