import type { ListedRoute, ReadProxyResponse } from '../../../api/index.js';
import { sleep } from '../../../base/index.js';
import { withRetries, type Connection } from '../../connection.js';
import { unlessUnknown } from '../../leader-abilities.js';

const WAIT_MS_MAX = 30_000;
const POLL_MS = 200;

export interface AwaitedRoutes {
  readonly routes: readonly ListedRoute[];
  /** Why the routes may not answer yet. */
  readonly warnings: readonly string[];
}

/** Waits until every running proxy serves the current routes, or for 30 s. It does not wait for certificates. */
export async function awaitRoutes(connection: Connection): Promise<AwaitedRoutes> {
  const { clock, signal, proxy, call } = connection;
  const endMs = clock.monotonicMs() + WAIT_MS_MAX;
  for (; ; await sleep(clock, POLL_MS, signal)) {
    const status = await withRetries(connection, () => proxy.readProxy({}, call)).catch(unlessUnknown);
    if (status?.settings === undefined) {
      const why = status === undefined ? 'the leader runs stock Docker' : 'the proxy is disabled';
      return { routes: [], warnings: [`host names get no new routes, because ${why}`] };
    }
    const warning = lagOf(status);
    if (warning === undefined) return { routes: status.routes, warnings: [] };
    if (clock.monotonicMs() >= endMs) return { routes: status.routes, warnings: [warning] };
  }
}

/**
 * A warning if the proxy runs on no node, or if it does not yet serve the current routes on some. Otherwise undefined.
 */
function lagOf({ nodes }: ReadProxyResponse): string | undefined {
  if (nodes.length === 0) return 'the proxy runs on no node: see swarmctl service ps swarm-proxy';
  const behind = nodes.filter(({ isCurrent }) => !isCurrent).map(({ name }) => name);
  if (behind.length === 0) return undefined;
  return `the proxy on ${behind.join(', ')} does not serve the routes yet: see swarmctl proxy status`;
}
