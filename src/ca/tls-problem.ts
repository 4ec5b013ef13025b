import { Code, isSwarmError, SwarmError } from '../base/index.js';

/** Problems with a node's certificate files. Callers check these values, not the error text. */
export type TlsProblem =
  /** A file is missing: the node has not joined yet. */
  | 'missing'
  /** The key is encrypted, and the unlock key is missing or wrong. */
  | 'locked'
  /** The certificate has expired. */
  | 'expired'
  /** The certificate is not valid yet: a clock is wrong. */
  | 'not-yet-valid'
  /** A file is malformed. */
  | 'damaged'
  /** Key and certificate do not match. */
  | 'mismatch'
  /** The certificate is not from the trusted root. */
  | 'foreign';

const CODES: Readonly<Record<TlsProblem, Code>> = {
  missing: Code.NOT_FOUND,
  locked: Code.FAILED_PRECONDITION,
  expired: Code.FAILED_PRECONDITION,
  'not-yet-valid': Code.FAILED_PRECONDITION,
  damaged: Code.DATA_LOSS,
  mismatch: Code.DATA_LOSS,
  foreign: Code.FAILED_PRECONDITION,
};

export function tlsProblem(problem: TlsProblem, message: string, cause?: unknown): SwarmError {
  return new SwarmError(CODES[problem], message, { details: { tlsProblem: problem }, cause });
}

/** The problem in a thrown value; undefined if it has none. */
export function tlsProblemOf(error: unknown): TlsProblem | undefined {
  const kind = isSwarmError(error) ? error.details['tlsProblem'] : undefined;
  return typeof kind === 'string' && kind in CODES ? (kind as TlsProblem) : undefined;
}

/** Leaving erases a manager's state, so no message advises it without this condition. */
export const REJOIN_ADVICE = 'only if other managers have a quorum, leave the cluster and join again';
