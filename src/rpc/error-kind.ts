import { isSwarmError, SwarmError, type Code } from '../base/index.js';

/**
 * The values of `details.kind` that cross the network, with the texts by which stock peers say the same. Other
 * kinds stay in their process: a manager must not take another's removal, or its lost leadership, for its own.
 */
const KINDS = {
  'no-leader':
    /swarm does not have a leader|no elected cluster leader|lost leader status|leader of the swarm does not answer/,
  /** One of the cases of `no-leader`: the only one in which a write may have been applied. */
  deposed: /lost leader status/,
  redirected: /more than one redirect to leader/,
  'joiner-unreachable': /could not connect to prospective new cluster member/,
  'stale-version': /update out of sequence/,
  'name-taken': /name conflicts with an existing object/,
  'undeclared-kind': /^Kind .* is not registered/,
  'version-ahead': /versions are out of order/,
  'lease-lost': undefined,
  unsupported: undefined,
  unavailable: undefined,
};

type ErrorKind = keyof typeof KINDS;

export function errorOfKind(kind: ErrorKind | undefined, code: Code, message: string): SwarmError {
  return new SwarmError(code, message, kind === undefined ? {} : { details: { kind } });
}

export function isErrorOfKind(error: unknown, ...kinds: readonly ErrorKind[]): boolean {
  if (!isSwarmError(error)) return false;
  const given = wireKind(error.details['kind']);
  return given === undefined ? kinds.some((kind) => KINDS[kind]?.test(error.message)) : kinds.includes(given);
}

export function wireKind(kind: unknown): ErrorKind | undefined {
  return typeof kind === 'string' && Object.hasOwn(KINDS, kind) ? (kind as ErrorKind) : undefined;
}
