import { within } from '../../base/index.js';
import type { ApiContext } from './context.js';

/** Paths whose responses depend on what is known of containers. */
const ABOUT_CONTAINERS = /^\/(containers|commit|networks|volumes|system)\b/;
/** Timeout for the engines to report the details of new containers. */
const TIMEOUT_MS = 5_000;

/**
 * Makes the engines report the details of containers that are known only from their creation, before a request that
 * depends on them. Creating another container, or naming a known one, does not wait.
 */
export async function completeNew(
  { cluster, clock }: Pick<ApiContext, 'cluster' | 'clock'>,
  path: string,
  name: string | undefined,
  signal: AbortSignal,
): Promise<void> {
  const engines = cluster.engines.active.filter(({ hasNew }) => hasNew);
  if (engines.length === 0 || !ABOUT_CONTAINERS.test(path) || path === '/containers/create') return;
  const isNamed = path.startsWith('/containers/') && name !== undefined;
  if (isNamed && cluster.container(name) !== undefined) return;
  const complete = (): Promise<unknown> => Promise.allSettled(engines.map((engine) => engine.completeNew()));
  await within(clock, TIMEOUT_MS, signal, complete).catch(() => undefined);
  signal.throwIfAborted();
}
