import { isLastUpdateRollback, nameOf, stackOf, type Deployment, type Service } from '../../../api/index.js';
import { argv, type Argv } from '../../../base/index.js';
import { sameProgram } from '../../../specs/task-dirty.js';
import type { ReadTransaction } from '../../../store/index.js';
import { automaticChange } from '../../automation/model/index.js';
import {
  deploymentsOf,
  recoveryMs,
  revisionsOf,
  serviceIn,
  taskDigest,
  wayBackCommand,
  type StackRevision,
} from '../../stacks/model/index.js';
import { latestOf } from './history/deployment-records.js';
import { digestOf, isCrashing } from './history/stack-deployments.js';

/**
 * The command to suggest for undoing the last change of a service. That is `stack rollback` if the stack has a suitable
 * revision, unless `service rollback` would do the same. `service rollback` is the second choice because it leaves the
 * deployment's other services on their new version, and after two bad updates it returns to the first bad one.
 * Returns undefined if both would lead to a version that has failed.
 */
export function wayBackOf(tx: ReadTransaction, service: Service, nowMs: number): Argv | undefined {
  const serviceRollback = ownWayBack(tx, service, nowMs);
  const stack = stackOf(service.spec);
  if (stack === undefined) return serviceRollback;
  const deployment = deploymentsOf(tx, stack).findLast(
    ({ wayBack, services }) =>
      wayBack > 0 && services.some(({ serviceId, digest }) => serviceId === service.id && digest === digestOf(service)),
  );
  const target = revisionsOf(tx, stack).find(({ number }) => number === deployment?.wayBack);
  if (deployment === undefined || target === undefined) return serviceRollback;
  const earlier = serviceIn(target, nameOf(service));
  if (earlier === undefined || sameProgram(earlier.spec?.task, service.spec?.task)) return serviceRollback;
  if (restoresFailedVersion(tx, target, service, nowMs)) return serviceRollback;
  const isServiceRollbackEnough =
    serviceRollback !== undefined &&
    !wasRequested(deployment) &&
    sameProgram(earlier.spec?.task, service.previousSpec?.task);
  return isServiceRollbackEnough ? serviceRollback : (wayBackCommand(deployment) ?? serviceRollback);
}

/** The command that rolls back this service alone. Undefined if that would lead to a version that has failed. */
export function ownWayBack(tx: ReadTransaction, service: Service, nowMs: number): Argv | undefined {
  // After a rollback, the previous spec is the one that the service has just left for a reason.
  if (isLastUpdateRollback(service) || isChangedByStackRollback(service)) return undefined;
  if (hasVersionFailed(tx, { ...service, spec: service.previousSpec }, nowMs)) return undefined;
  return argv`swarmctl service rollback ${nameOf(service)}`;
}

/** Whether the service has its spec from a rollback of its stack. To the service, that is an ordinary update. */
export function isChangedByStackRollback(service: Service): boolean {
  return automaticChange(service)?.kind === 'rollback';
}

/** Whether a rollback to the revision would change the service to a version that has failed in a later revision. */
export function restoresFailedVersion(
  tx: ReadTransaction,
  target: StackRevision,
  service: Service,
  nowMs: number,
): boolean {
  const spec = serviceIn(target, nameOf(service))?.spec;
  if (spec === undefined || sameProgram(spec.task, service.spec?.task)) return false;
  return hasVersionFailed(tx, { ...service, spec }, nowMs);
}

/** Whether this spec of a service was last seen crashing, unless the newest revision with it has run all the same. */
function hasVersionFailed(tx: ReadTransaction, version: Service, nowMs: number): boolean {
  const hasCrashedTasks = recoveryMs(tx, version, nowMs) !== undefined;
  const stack = stackOf(version.spec);
  if (stack === undefined) return hasCrashedTasks;
  const isVersion = (one: Service | undefined): boolean =>
    one !== undefined && (one.spec === version.spec || taskDigest(one.spec?.task) === taskDigest(version.spec?.task));
  const newest = revisionsOf(tx, stack).findLast((revision) => isVersion(serviceIn(revision, nameOf(version))));
  return newest?.hasRun !== true && (hasCrashedTasks || isCrashing(latestOf(tx, stack), version));
}

/**
 * Whether a client has requested the deployment as a whole. Single changes and automatic rollbacks have no
 * `DeploymentOrder`.
 */
export function wasRequested({ order }: Deployment): boolean {
  return order !== undefined;
}
