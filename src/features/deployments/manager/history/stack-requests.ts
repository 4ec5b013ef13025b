import { stackOf, type Service, type ServiceSpec } from '../../../../api/index.js';
import { Code, SwarmError } from '../../../../base/index.js';
import { type ReadTransaction, type WriteTransaction } from '../../../../store/index.js';
import { wrongLabel } from '../../../stacks/feature.js';
import { revisionsOf, servicesOfStack, STACK_ROLLBACK_LABEL, type StackRevision } from '../../../stacks/model/index.js';
import { STACK_ROLLBACK_REASON } from '../../../start-order/model/index.js';
import type { RollbackDeps } from '../deps.js';
import { defaultTarget, writeRollback, type Rollback } from './stack-rollback.js';

/** The value of the rollback label that asks for the last revision that ran before the current one. */
export const PREVIOUS = 'previous';

/**
 * The revision to which a service update asks to roll its stack back, with the label `com.swarmkit.stack.rollback`: a
 * number or `previous`. Undefined if the update asks for no rollback.
 */
export function requestedRollback(requested: ServiceSpec | undefined, before: Service | undefined): string | undefined {
  const toRevision = requested?.annotations?.labels[STACK_ROLLBACK_LABEL];
  // Ignore a value that the stored spec has already. A manager that does not know the label stores it instead of acting
  // on it, and clients then send it back with every later update.
  return toRevision === before?.spec?.annotations?.labels[STACK_ROLLBACK_LABEL] ? undefined : toRevision;
}

/** The revision that `toRevision` means: a number, or `previous`. */
export function findRevision(tx: ReadTransaction, stack: string, toRevision: string): StackRevision | undefined {
  const revisions = revisionsOf(tx, stack);
  if (toRevision === PREVIOUS) return defaultTarget(revisions, servicesOfStack(tx, stack));
  return revisions.find(({ number }) => number === Number(toRevision));
}

/** Rolls the whole stack back if the spec of a service update (`requested`) has the rollback label. */
export function goBackIfWanted(
  tx: WriteTransaction,
  requested: ServiceSpec | undefined,
  before: Service | undefined,
  deps: RollbackDeps,
): void {
  const toRevision = requestedRollback(requested, before);
  const stack = stackOf(requested);
  if (toRevision === undefined || stack === undefined) return;
  if (toRevision !== PREVIOUS && !/^[1-9]\d{0,8}$/.test(toRevision)) {
    throw wrongLabel(STACK_ROLLBACK_LABEL, toRevision, `must be the number of a revision, or ${PREVIOUS}`);
  }
  rollBackTo(tx, { stack, toRevision, before }, deps);
}

/**
 * Rolls the stack back on a user's request.
 * @param toRevision the number of a revision, or `previous`.
 */
export function rollBackTo(
  tx: WriteTransaction,
  {
    stack,
    toRevision,
    ...rest
  }: Pick<Rollback, 'stack' | 'before' | 'removeConflicting'> & { readonly toRevision: string },
  deps: RollbackDeps,
): void {
  const target = findRevision(tx, stack, toRevision);
  if (target === undefined) {
    const problem = toRevision === PREVIOUS ? 'there is no earlier good revision' : 'there is no such revision';
    throw new SwarmError(
      Code.NOT_FOUND,
      `label ${STACK_ROLLBACK_LABEL}=${toRevision}: ${problem}; ${revisionListText(stack, revisionsOf(tx, stack))}`,
    );
  }
  const reason = `somebody took stack ${stack} ${STACK_ROLLBACK_REASON} ${target.number}`;
  writeRollback(tx, { stack, target, reason, ...rest }, deps);
}

function revisionListText(stack: string, revisions: readonly StackRevision[]): string {
  if (revisions.length === 0)
    return `stack ${stack} has none: one of its services needs com.swarmkit.stack.revisions="10"`;
  return `stack ${stack} has ${revisions.map(({ number, state }) => `${number} (${state})`).join(', ')}`;
}
