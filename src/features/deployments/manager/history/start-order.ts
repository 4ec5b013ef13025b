import type { Service, ServiceSpec } from '../../../../api/index.js';
import { sameProgram } from '../../../../specs/task-dirty.js';
import { by, type ReadTransaction } from '../../../../store/index.js';
import { withDataOf } from '../../../secret-versions/manager/index.js';
import { afterNames, isCleared } from '../../../start-order/model/index.js';
import { madeByItself, type AutomaticCause } from '../../../automation/model/index.js';

/**
 * The suffix of a rollback's reason if the service must still wait for its start order. Do not change the text: it
 * is all that remains after a stock manager has dropped the typed note.
 */
const NOT_EXEMPT = '; the start order applies';

interface Rollback {
  readonly reason: string;
  readonly target: { readonly hasRun: boolean };
}

/** Whether the service still waits for the services that it starts after. */
export function isWaiting(tx: ReadTransaction, service: Service): boolean {
  return !isCleared(service, () => tx.find('task', by.service(service.id)));
}

/**
 * The note to store on a service that a rollback changes: the reason, and whether the service may start without waiting
 * for its start order (`isExempt`). It may, unless that would start code that has never run: the target revision has
 * never run, or the service is still waiting and the rollback does not change its program.
 */
export function causeFor(
  tx: ReadTransaction,
  now: Service,
  spec: ServiceSpec,
  { reason, target }: Rollback,
): AutomaticCause {
  if (afterNames(spec).length === 0) return { kind: 'rollback', isExempt: true, reason };
  const keepsCode = isWaiting(tx, now) && sameProgram(withDataOf(tx, now.spec as ServiceSpec, spec).task, spec.task);
  const isExempt = target.hasRun && !keepsCode;
  return { kind: 'rollback', isExempt, reason: isExempt ? reason : reason + NOT_EXEMPT };
}

/**
 * For a service that a rollback creates again: if the target revision has run before, adds the note that lets the
 * service start without waiting for its start order.
 */
export function withCause(service: Service, { reason, target }: Rollback): Service {
  const isExempt = afterNames(service.spec).length > 0 && target.hasRun;
  return isExempt ? madeByItself(service, { kind: 'rollback', isExempt, reason }) : service;
}
