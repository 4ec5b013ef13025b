import {
  nameOf,
  stackOf,
  type DataLoss,
  type PlannedSlot,
  type Service,
  type ServiceSpec,
} from '../../../api/index.js';
import { argv, commandLine } from '../../../base/index.js';
import { keptMountsOf } from '../../../specs/kept-mounts.js';
import { checkLossesNamed, LOSE_LABEL } from '../../../specs/losses.js';
import { memberOf } from '../../../specs/members.js';
import { sameTaskSpec } from '../../../specs/task-dirty.js';
import { type ReadTransaction } from '../../../store/index.js';
import { withCurrentNames } from '../../secret-versions/manager/index.js';
import { servicesOfStack } from '../../stacks/model/index.js';
import { changesLabels } from './checks/outages.js';
import { findRevision, requestedRollback } from './history/stack-requests.js';
import { rollbackChanges } from './history/stack-rollback.js';
import { changeTo, type Change } from './checks/change.js';
import { checkChange, lossesOfChange, verdictOf } from './checks/checks.js';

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
  return verdictOf(checkChange(changeOfRequest(tx, request)));
}

/**
 * Refuses such a request unless it names all that it loses.
 * @param onNodes the losses for which nodes were asked.
 */
export function checkServiceLosses(
  tx: ReadTransaction,
  request: ServiceRequest,
  named: readonly string[],
  onNodes: readonly DataLoss[],
): void {
  const losses = mayLose(request) ? lossesOfChange(changeOfRequest(tx, request)) : [];
  const rollBack = commandLine(argv`swarmctl service rollback ${nameOf(request.after)}`);
  checkLossesNamed([...losses, ...onNodes], named, (ids) =>
    // The docker command takes no label together with a rollback.
    request.rollback
      ? `run ${rollBack} --lose ${ids}`
      : `give the service the label ${LOSE_LABEL}=${ids} in this change`,
  );
}

/** Outside stacks, the creation of a service loses nothing, and scaling affects only a kept volume or a member. */
function mayLose({ before, after }: ServiceRequest): boolean {
  if (stackOf(after.spec) !== undefined) return true;
  if (before === undefined) return false;
  return (
    keptMountsOf(before.spec?.task).length > 0 ||
    memberOf(before) !== undefined ||
    changesLabels({ name: nameOf(after), old: before, next: after }) ||
    !sameTaskSpec(before.spec?.task, after.spec?.task)
  );
}

function changeOfRequest(tx: ReadTransaction, request: ServiceRequest): Change {
  const restored = restoredByLabel(tx, request);
  const requestedKind = request.rollback ? 'rollback' : 'update';
  return {
    ...changeTo(
      tx,
      restored === undefined ? requestedKind : 'stack rollback',
      stackOf(request.after.spec),
      restored ?? [request.after],
    ),
    forecasts: new Map([[nameOf(request.after), { slots: request.slots, placedLate: 0 }]]),
  };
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
