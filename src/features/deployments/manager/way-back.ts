import { nameOf, stackOf, type Deployment, type Service } from '../../../api/index.js';
import { argv, type Argv } from '../../../base/index.js';
import { sameProgram } from '../../../specs/task-dirty.js';
import type { ReadTransaction } from '../../../store/index.js';
import { digestOf } from './history/stack-deployments.js';
import { deploymentsOf, revisionsOf, servicesIn, wayBackCommand } from '../../stacks/model/index.js';

/**
 * The command that undoes the last change of a service. `service rollback` leaves the other services of a deployment on
 * their new version, and after two bad attempts it leads to the first.
 */
export function wayBackOf(tx: ReadTransaction, service: Service): Argv {
  const serviceRollback = ownWayBack(service);
  const stack = stackOf(service.spec);
  if (stack === undefined) return serviceRollback;
  const deployment = deploymentsOf(tx, stack).findLast(
    ({ wayBack, services }) =>
      wayBack > 0 && services.some(({ serviceId, digest }) => serviceId === service.id && digest === digestOf(service)),
  );
  const target = revisionsOf(tx, stack).find(({ number }) => number === deployment?.wayBack);
  if (deployment === undefined || target === undefined) return serviceRollback;
  const earlier = servicesIn(target).find((each) => nameOf(each) === nameOf(service));
  if (earlier === undefined || sameProgram(earlier.spec?.task, service.spec?.task)) return serviceRollback;
  const isServiceRollbackEnough =
    !wasRequested(deployment) && sameProgram(earlier.spec?.task, service.previousSpec?.task);
  return isServiceRollbackEnough ? serviceRollback : (wayBackCommand(deployment) ?? serviceRollback);
}

/** The command that rolls back this service alone. */
export function ownWayBack(service: Service): Argv {
  return argv`swarmctl service rollback ${nameOf(service)}`;
}

/** Whether swarmctl or the dashboard has asked for the deployment as a whole. */
export function wasRequested({ order }: Deployment): boolean {
  return order !== undefined;
}
