import { within } from '../../base/index.js';
import { ApiVersion } from '../http/index.js';
import type { RouteContext } from './context.js';

/** Deadline for the engine to report its version. Afterwards, requests about the swarm continue without it. */
export const ENGINE_TIMEOUT_MS = 2_000;

/**
 * The newest API version that both this program and the machine's engine support. Clients use it for all requests; with
 * a newer one, the engine would silently ignore options. Returns `own` while the engine's version is unknown.
 */
export function offeredVersion(
  { machine, clock }: Pick<RouteContext, 'machine' | 'clock'>,
  own: string,
): (signal: AbortSignal) => Promise<string> {
  return async (signal) => {
    if (machine === undefined) return own;
    try {
      const ofEngine = await within(clock, ENGINE_TIMEOUT_MS, signal, (inner) => machine.apiVersion(inner));
      return ApiVersion.parse(ofEngine).lessThan(own) ? ofEngine : own;
    } catch {
      return own;
    }
  };
}
