import type { PlanServiceResponse, Service } from '../../../api/index.js';
import { by, type ReadTransaction } from '../../../store/index.js';
import {
  isCleared,
  unknownNameWarnings,
  upstreamOf,
  upstreamWords,
  type ServiceFinder,
} from '../../start-order/model/index.js';

/** The plan with what its new tasks would wait for. */
export function withStartOrder(tx: ReadTransaction, service: Service, plan: PlanServiceResponse): PlanServiceResponse {
  const find: ServiceFinder = (name) => tx.find('service', by.name(name))[0];
  const warnings = [...plan.warnings, ...unknownNameWarnings(service.spec, find)];
  const starts = plan.slots.some(({ start }) => start !== undefined);
  if (!starts || isCleared(service, () => tx.find('task', by.service(service.id)))) return { ...plan, warnings };
  const named = upstreamOf(service, find).filter(({ via }) => via === undefined);
  const first = `waits for ${named.map(upstreamWords).join(' and ')}`;
  return { ...plan, warnings, order: plan.order === '' ? first : `${first}; then ${plan.order}` };
}
