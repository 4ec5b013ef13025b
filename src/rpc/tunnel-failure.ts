import { type TunnelOutcome } from '../api/index.js';
import { Code, isSwarmError, SwarmError, toSwarmError } from '../base/index.js';

/**
 * `unsupported`: the node runs stock Docker, or has no engine. `unavailable`: its engine does not
 * answer now.
 */
type NodeFailure = 'unsupported' | 'unavailable';

/** Callers would take these codes for a leader without tunnels, and for a lost one. So they get a refusal. */
const KINDS = new Map<number, NodeFailure>([
  [Code.UNIMPLEMENTED, 'unsupported'],
  [Code.UNAVAILABLE, 'unavailable'],
]);

export function nodeFailure(kind: NodeFailure, message: string): SwarmError {
  return new SwarmError(Code.FAILED_PRECONDITION, message, { details: { kind } });
}

export function isNodeFailure(error: unknown, kind: NodeFailure): boolean {
  return isSwarmError(error) && error.details['kind'] === kind;
}

export function outcomeOfError(error: unknown): Pick<TunnelOutcome, 'code' | 'error' | 'originalCode'> {
  const { code, message } = toSwarmError(error);
  return { code: KINDS.has(code) ? Code.FAILED_PRECONDITION : code, error: message, originalCode: code };
}

export function errorOfOutcome({ code, error, originalCode }: TunnelOutcome): SwarmError {
  const kind = KINDS.get(originalCode);
  return kind === undefined ? new SwarmError(code as Code, error) : nodeFailure(kind, error);
}
