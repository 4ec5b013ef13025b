// The releases of single updates, as `docker stack deploy` and `service update` make them. Only a routed service with
// `failure_action: rollback` gets one. Its way back is its previous spec, as for a crash.
import {
  create,
  DeployedServiceSchema,
  Deployment_State,
  effectiveUpdate,
  isPaused,
  isUpdating,
  Release_Step,
  Release_Symptom,
  stackOf,
  UpdateConfig_FailureAction,
  UpdateStatus_UpdateState,
  type Release,
  type Service,
} from '../../../../api/index.js';
import type { Random } from '../../../../base/index.js';
import { rollbackReplacesFiles } from '../../../../specs/replaced-mounts.js';
import { rolledBack, startedStatus } from '../../../../specs/update-status.js';
import type { ReadTransaction, WriteTransaction } from '../../../../store/index.js';
import { automaticChange } from '../../../automation/model/index.js';
import {
  deploymentsOf,
  isSingleRequest,
  releaseFailureText,
  releaseOfVersion,
  releasingDeployment,
  revisionsOf,
  servicesOfStack,
  UPDATE_RELEASES,
} from '../../../stacks/model/index.js';
import { markRevision, revisionsOfVersion } from '../../manager/history/stack-revision.js';
import { releaseOf, type Beginning } from './begin.js';
import { mayStartOld } from './old-task.js';
import { canCompare, isCutShort, isLeaving, isOfRelease } from './tasks.js';

export function putUpdateRelease(tx: WriteTransaction, random: Random, serviceId: string, release: Release): void {
  UPDATE_RELEASES.put(tx, random, create(DeployedServiceSchema, { serviceId, release }));
}

/** Whether the service has an update in progress that is to be rolled back if it fails. */
export function asksForRelease({ spec, updateStatus }: Service): boolean {
  const goesBack = effectiveUpdate(spec?.update).failureAction === UpdateConfig_FailureAction.ROLLBACK;
  return goesBack && updateStatus?.state === UpdateStatus_UpdateState.UPDATING;
}

/** The release with which the service's update begins. Undefined if it gets none. */
export function releaseOfUpdate(
  tx: ReadTransaction,
  service: Service,
  beginning: Omit<Beginning, 'entries'>,
): Release | undefined {
  if (!asksForRelease(service) || !isSingleUpdate(tx, service) || !canCompare(tx, service)) return undefined;
  const release = releaseOf(tx, service, { ...beginning, entries: [] });
  return release && isInForce(tx, service, release) ? release : undefined;
}

/** The watch lasts only while an old task could prove that going back helps. Errors are then reported for the site. */
export function isInForce(tx: ReadTransaction, service: Service, release: Release): boolean {
  if (!isOfRelease(release, service.spec?.task)) return isLeaving(tx, service, release);
  const { previousSpec } = service;
  const hasWayBack =
    previousSpec !== undefined && !isOfRelease(release, previousSpec.task) && !rollbackReplacesFiles(service);
  if (!hasWayBack || isCutShort(service, release) || !isSingleUpdate(tx, service)) return false;
  if (release.step < Release_Step.WATCH) return !isPaused(service);
  if (release.step !== Release_Step.WATCH) return release.step === Release_Step.DOUBT;
  const isUnjudged = release.unjudged !== Release_Symptom.NO_SYMPTOM;
  return !isUnjudged && canCompare(tx, service) && mayStartOld(tx, { service, release });
}

/** Returns the service to its previous spec, with the status that Docker gives an update that has failed. */
export function rollBackUpdate(tx: WriteTransaction, service: Service, release: Release, nowMs: number): void {
  const stack = stackOf(service.spec) ?? '';
  for (const revision of revisionsOfVersion(revisionsOf(tx, stack), servicesOfStack(tx, stack)))
    markRevision(tx, revision, 'failed');
  const status = (isUpdating(service) && service.updateStatus) || startedStatus(nowMs);
  tx.update('service', rolledBack(service, status, `: ${releaseFailureText(release)}`));
}

/** False if the service has its spec from the swarm itself, or from a deployment or rollback of its whole stack. */
function isSingleUpdate(tx: ReadTransaction, service: Service): boolean {
  if (automaticChange(service) !== undefined) return false;
  const history = deploymentsOf(tx, stackOf(service.spec) ?? '');
  if (history.at(-1)?.state === Deployment_State.WRITING) return false;
  const version = service.specVersion?.index ?? 0n;
  const isDeployed = history
    .filter(isSingleRequest)
    .some(({ services }) => services.some((one) => one.serviceId === service.id && one.specVersion === version));
  return !isDeployed && releaseOfVersion(releasingDeployment(history), service) === undefined;
}
