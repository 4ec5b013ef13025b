import type { Service, ServiceSpec } from '../../../../api/index.js';
import { sameProgram } from '../../../../specs/task-dirty.js';
import { by, type ReadTransaction } from '../../../../store/index.js';
import { withDataOf } from '../../../secret-versions/manager/index.js';
import { afterNames, isCleared } from '../../../start-order/model/index.js';
import { madeByItself, type AutomaticCause } from '../../../automation/model/index.js';

/** Ends the reason if the service is not exempt from its start order. A leader of 0.9.0 looks for these words. */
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
 * The cause to note on a service that is rolled back. It exempts the service from its start order, unless that would
 * start code that has never run.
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

/** Notes the cause on a service that the rollback creates, if that exempts it from its start order. */
export function withCause(service: Service, { reason, target }: Rollback): Service {
  const isExempt = afterNames(service.spec).length > 0 && target.hasRun;
  return isExempt ? madeByItself(service, { kind: 'rollback', isExempt, reason }) : service;
}
