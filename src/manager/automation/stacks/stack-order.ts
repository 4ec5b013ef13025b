import {
  afterNames,
  AUTO_LABEL,
  isCleared,
  madeByItself,
  NOT_EXEMPT,
  sameProgram,
  withLabels,
  type Service,
  type ServiceSpec,
} from '../../../api/index.js';
import { by, type ReadTransaction } from '../../../store/index.js';
import { withDataOf } from '../payloads/payload-fallback.js';

interface Rollback {
  readonly reason: string;
  readonly target: { readonly hasRun: boolean };
}

export function isWaiting(tx: ReadTransaction, service: Service): boolean {
  return !isCleared(service, () => tx.find('task', by.service(service.id)));
}

/** The reason of a rollback exempts a service from its start order. That must not start code that has never run. */
export function reasonFor(tx: ReadTransaction, now: Service, spec: ServiceSpec, { reason, target }: Rollback): string {
  if (afterNames(spec).length === 0) return reason;
  const keepsCode = isWaiting(tx, now) && sameProgram(withDataOf(tx, now.spec as ServiceSpec, spec).task, spec.task);
  return target.hasRun && !keepsCode ? reason : reason + NOT_EXEMPT;
}

/** The same for a service that the rollback creates. */
export function withReason(spec: ServiceSpec, { reason, target }: Rollback): ServiceSpec {
  return afterNames(spec).length > 0 && target.hasRun ? withLabels(spec, { [AUTO_LABEL]: madeByItself(reason) }) : spec;
}
