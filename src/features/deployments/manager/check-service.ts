import { nameOf, stackOf, type PlannedSlot, type Service, type ServiceSpec } from '../../../api/index.js';
import { by, type ReadTransaction } from '../../../store/index.js';
import { DATA_KIND } from '../../data/model/index.js';
import { withCurrentNames } from '../../secret-versions/manager/index.js';
import { servicesOfStack } from '../../stacks/model/index.js';
import { findRevision, requestedRollback } from './history/stack-requests.js';
import { rollbackChanges } from './history/stack-rollback.js';
import type { Change } from './checks/change.js';
import { checkChange, verdictOf } from './checks/checks.js';

/** A request to create, update or roll back one service, with the service as it is and as it would be stored. */
interface ServiceRequest {
  readonly before: Service | undefined;
  readonly after: Service;
  readonly requested: ServiceSpec | undefined;
  readonly rollback: boolean;
  /** Where the scheduler would place the new tasks. Empty if it was not asked. */
  readonly slots: readonly PlannedSlot[];
}

/** Runs the checks of `checks/checks.ts` on a request to create, update or roll back one service. */
export function checkServiceRequest(tx: ReadTransaction, request: ServiceRequest): ReturnType<typeof verdictOf> {
  const restored = restoredByLabel(tx, request);
  const written = restored ?? [request.after];
  const names = new Set(written.map(nameOf));
  const before = tx.find('service', by.all());
  const requestedKind = request.rollback ? 'rollback' : 'update';
  const change: Change = {
    kind: restored === undefined ? requestedKind : 'stack rollback',
    stack: stackOf(request.after.spec),
    before,
    after: [...before.filter((service) => !names.has(nameOf(service))), ...written],
    written: names,
    tx,
    facts: {
      resources: [...tx.find('resource', by.resourceKind(DATA_KIND))],
      tasks: written.flatMap(({ id }) => tx.find('task', by.service(id))),
      nodes: [...tx.find('node', by.all())],
    },
    forecasts: new Map([[nameOf(request.after), { slots: request.slots, placedLate: 0 }]]),
  };
  return verdictOf(checkChange(change));
}

/**
 * If the request has the label that asks for a rollback of the whole stack, returns the services as that rollback would
 * write them. Returns undefined for any other request.
 */
function restoredByLabel(tx: ReadTransaction, { requested, before }: ServiceRequest): readonly Service[] | undefined {
  const toRevision = requestedRollback(requested, before);
  const stack = stackOf(requested);
  if (toRevision === undefined || stack === undefined) return undefined;
  const target = findRevision(tx, stack, toRevision);
  if (target === undefined) return [];
  const { changed, created } = rollbackChanges(target, servicesOfStack(tx, stack));
  return [
    ...changed.map(({ earlier, now }) => ({ ...now, spec: earlier.spec })),
    ...created.map((service) => ({ ...service, id: nameOf(service) })),
  ].map((service) => ({ ...service, spec: service.spec && withCurrentNames(tx, service.spec) }));
}
