import type { UrlCheck } from '../../../api/index.js';
import { backOffMs, sleep } from '../../../base/index.js';
import { withRetries, type Connection, type Report } from '../../connection.js';
import { unlessUnknown } from '../../leader-abilities.js';
import { pendingUrls } from '../model/url-checks.js';

const BACK_OFF = { factorMs: 100, maxMs: 1_000 };

/** A request to wait for the URLs of some services. */
export interface UrlWait {
  /** Identifies the change after which the URLs are checked. */
  readonly id: string;
  readonly serviceIds: readonly string[];
}

/**
 * Has the leader check the URLs of the services' stacks, and waits for the results. If the command's time limit ends
 * first, some checks are still pending. A stock leader checks nothing, so the list is then empty.
 */
export async function awaitUrls(
  connection: Connection,
  { id, serviceIds }: UrlWait,
  report: Report<readonly UrlCheck[]>,
): Promise<readonly UrlCheck[]> {
  const { clock, signal, proxy, call } = connection;
  const request = { id, serviceIds: [...serviceIds] };
  const endMs = connection.timeLimit.deadlineMs();
  for (let attempts = 1; ; attempts++) {
    const { urls = [] } =
      (await withRetries(connection, () => proxy.checkUrls(request, call)).catch(unlessUnknown)) ?? {};
    if (pendingUrls(urls).length === 0 || clock.monotonicMs() >= endMs) return urls;
    await report(urls);
    await sleep(clock, backOffMs(attempts, BACK_OFF), signal);
  }
}
