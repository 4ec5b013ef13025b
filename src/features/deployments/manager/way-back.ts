import { nameOf, stackOf, type Deployment, type Service } from '../../../api/index.js';
import { argv, type Argv } from '../../../base/index.js';
import { sameProgram } from '../../../specs/task-dirty.js';
import type { ReadTransaction } from '../../../store/index.js';
import { digestOf } from './history/stack-deployments.js';
import { deploymentsOf, revisionsOf, servicesIn, wayBackCommand } from '../../stacks/model/index.js';

/**
 * The command to suggest for undoing the last change of a service. That is `stack rollback` if the stack has a suitable
 * revision, unless `service rollback` would do the same. `service rollback` is the second choice because it leaves the
 * deployment's other services on their new version, and after two bad updates it returns to the first bad one.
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

/**
 * Whether a client has requested the deployment as a whole. Single changes and automatic rollbacks have no
 * `DeploymentOrder`.
 */
export function wasRequested({ order }: Deployment): boolean {
  return order !== undefined;
}
