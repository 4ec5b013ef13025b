import { Deployment_State, nameOf, type Service, type ServiceSpec } from '../../../../api/index.js';
import { sameProgram } from '../../../../specs/task-dirty.js';
import { by, type ReadTransaction } from '../../../../store/index.js';
import { withDataOf } from '../../../secret-versions/manager/index.js';
import { deploymentsOf, type StackRevision } from '../../../stacks/model/index.js';
import { afterNames, isCleared } from '../../../start-order/model/index.js';
import { madeByItself, type AutomaticCause } from '../../../automation/model/index.js';

/**
 * The suffix of a rollback's reason if the service must still wait for its start order. Do not change the text: it
 * is all that remains after a stock manager has dropped the typed note.
 */
const NOT_EXEMPT = '; the start order applies';

interface Rollback {
  readonly stack: string;
  readonly reason: string;
  readonly target: StackRevision;
}

/** Whether the service still waits for the services that it starts after. */
export function isWaiting(tx: ReadTransaction, service: Service): boolean {
  return !isCleared(service, () => tx.find('task', by.service(service.id)));
}

/**
 * The note to store on a service that a rollback changes: the reason, and whether the service may start without waiting
 * for its start order (`isExempt`). It may, unless that would start code that has never run: the service has never
 * run in the target revision, or it is still waiting and the rollback does not change its program.
 */
export function causeFor(tx: ReadTransaction, now: Service, spec: ServiceSpec, rollback: Rollback): AutomaticCause {
  const { reason } = rollback;
  if (afterNames(spec).length === 0) return { kind: 'rollback', isExempt: true, reason };
  const keepsCode = isWaiting(tx, now) && sameProgram(withDataOf(tx, now.spec as ServiceSpec, spec).task, spec.task);
  const isExempt = hasRunInTarget(tx, now, rollback) && !keepsCode;
  return { kind: 'rollback', isExempt, reason: isExempt ? reason : reason + NOT_EXEMPT };
}

/**
 * For a service that a rollback creates again: if it has run in the target revision, adds the note that lets the
 * service start without waiting for its start order.
 */
export function withCause(tx: ReadTransaction, service: Service, rollback: Rollback): Service {
  const isExempt = afterNames(service.spec).length > 0 && hasRunInTarget(tx, service, rollback);
  return isExempt ? madeByItself(service, { kind: 'rollback', isExempt, reason: rollback.reason }) : service;
}

/**
 * A revision that has failed may have run before that. Its services must not wait then: a rollback leaves the jobs
 * alone, so they would wait in vain for a migration with their image.
 */
function hasRunInTarget(tx: ReadTransaction, service: Service, { stack, target }: Rollback): boolean {
  if (target.hasRun) return true;
  return deploymentsOf(tx, stack)
    .filter(({ revision, state }) => revision === target.number && state === Deployment_State.SUCCEEDED)
    .some(({ services }) => services.some(({ name }) => name === nameOf(service)));
}
