import { Code, isObject, isSwarmError, SwarmError } from '../../base/index.js';

/** The list in an engine's response; null counts as empty. @throws SwarmError if it is anything else. */
export function listIn(answer: unknown, path: string): readonly Readonly<Record<string, unknown>>[] {
  if (answer === null) return [];
  if (Array.isArray(answer) && answer.every(isObject)) return answer;
  throw new SwarmError(Code.INTERNAL, `the engine answers ${path} with something that is not a list`);
}

/**
 * Whether an engine was unreachable or timed out. Engines may answer 503 themselves, but errors from a response have
 * its HTTP status in their details.
 */
export function isConnectionError(error: unknown): boolean {
  if (isSwarmError(error, Code.DEADLINE_EXCEEDED)) return true;
  return isSwarmError(error, Code.UNAVAILABLE) && error.details['status'] === undefined;
}

/** Whether to stop asking the engine: it is unreachable, or the caller has canceled. */
export function isEngineAway(error: unknown): boolean {
  return isSwarmError(error, Code.CANCELED) || isSwarmError(error, Code.UNAVAILABLE);
}
