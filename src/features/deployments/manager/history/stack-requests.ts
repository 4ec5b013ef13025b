import { stackOf, type Service, type ServiceSpec } from '../../../../api/index.js';
import { Code, SwarmError } from '../../../../base/index.js';
import type { WriteTransaction } from '../../../../store/index.js';
import { wrongLabel } from '../../../stacks/feature.js';
import { revisionsOf, servicesOfStack, STACK_ROLLBACK_LABEL, type StackRevision } from '../../../stacks/model/index.js';
import { STACK_ROLLBACK_REASON } from '../../../start-order/model/index.js';
import type { RollbackDeps } from '../deps.js';
import { defaultTarget, writeRollback, type Rollback } from './stack-rollback.js';

export const PREVIOUS = 'previous';

export function requestedRollback(requested: ServiceSpec | undefined, before: Service | undefined): string | undefined {
  const toRevision = requested?.annotations?.labels[STACK_ROLLBACK_LABEL];
  // A manager that does not know the label has stored it. It is then in every request and means nothing.
  return toRevision === before?.spec?.annotations?.labels[STACK_ROLLBACK_LABEL] ? undefined : toRevision;
}

/** Rolls the stack back if the request asks for it. */
export function goBackIfWanted(
  tx: WriteTransaction,
  requested: ServiceSpec | undefined,
  before: Service | undefined,
  deps: RollbackDeps,
): void {
  const [toRevision, stack] = [requestedRollback(requested, before), stackOf(requested)];
  if (toRevision === undefined || stack === undefined) return;
  if (toRevision !== PREVIOUS && !/^[1-9]\d{0,8}$/.test(toRevision)) {
    throw wrongLabel(STACK_ROLLBACK_LABEL, toRevision, `must be the number of a revision, or ${PREVIOUS}`);
  }
  goBack(tx, { stack, toRevision, before }, deps);
}

/** @param toRevision the number of a revision, or `previous`. */
export function goBack(
  tx: WriteTransaction,
  {
    stack,
    toRevision,
    ...rest
  }: Pick<Rollback, 'stack' | 'before' | 'removeConflicting'> & { readonly toRevision: string },
  deps: RollbackDeps,
): readonly string[] {
  const revisions = revisionsOf(tx, stack);
  const target =
    toRevision === PREVIOUS
      ? defaultTarget(revisions, servicesOfStack(tx, stack))
      : revisions.find(({ number }) => number === Number(toRevision));
  if (target === undefined) {
    const problem = toRevision === PREVIOUS ? 'there is no earlier good revision' : 'there is no such revision';
    throw new SwarmError(
      Code.NOT_FOUND,
      `label ${STACK_ROLLBACK_LABEL}=${toRevision}: ${problem}; ${listed(stack, revisions)}`,
    );
  }
  const reason = `somebody took stack ${stack} ${STACK_ROLLBACK_REASON} ${target.number}`;
  return writeRollback(tx, { stack, target, reason, ...rest }, deps);
}

function listed(stack: string, revisions: readonly StackRevision[]): string {
  if (revisions.length === 0)
    return `stack ${stack} has none: one of its services needs com.swarmkit.stack.revisions="10"`;
  return `stack ${stack} has ${revisions.map(({ number, state }) => `${number} (${state})`).join(', ')}`;
}
