import {
  create,
  DeployedService_Change,
  Deployment_Origin,
  hasFailed,
  hasRolledItselfBack,
  isJob,
  isUpdating,
  nameOf,
  Release_Step,
  taskReason,
  WentBackSchema,
  type Deployment,
  type TrackedService,
} from '../../../../api/index.js';
import { failedWait } from '../../../../specs/waits.js';
import { by, type ReadTransaction, type WriteTransaction } from '../../../../store/index.js';
import {
  deploymentsOf,
  releasedServices,
  releaseFailureText,
  releasingDeployment,
  revisionsOf,
  servicesOfStack,
  type StackSettings,
} from '../../../stacks/model/index.js';
import { answerText, failedUrls } from '../../../proxy/model/url-checks.js';
import { STACK_ROLLBACK_REASON } from '../../../start-order/model/index.js';
import type { RollbackDeps } from '../deps.js';
import { latestOf, storeLatest, trimDeployments } from './deployment-records.js';
import { withoutLosses } from './lossless-rollback.js';
import {
  deployedService,
  withServiceUpdates,
  withFailuresHandled,
  hasUnhandledFailure,
  nextDeployment,
} from './stack-deployments.js';
import {
  goesBackByDefault,
  isOnlyData,
  markFor,
  remedyFor,
  revisionsOfFailedReleases,
  setbackOf,
  type StackView,
} from './rollback-decisions.js';
import { RollbackRefused, writeRollback, undoTarget } from './stack-rollback.js';
import { matchesServices, markRevision, recordRevision, REVISIONS_BYTES_MAX } from './stack-revision.js';
import { suspectRevisions } from './suspect-revisions.js';
import { intend, keepsMigration, whyUnsafe, type IntendedRollback, type NodeAnswers } from './unsafe-rollback.js';

/**
 * The inputs for one run of the reconciler (`stacks.ts`) over one stack. The exported functions below are its steps.
 * Each runs in a transaction of its own, and reads the stack again.
 */
export interface StackPass {
  readonly stack: string;
  readonly settings: StackSettings;
  readonly nowMs: number;
  readonly deps: RollbackDeps;
}

/** Reads a stack, and brings its newest deployment up to date in memory. */
export function viewOf(tx: ReadTransaction, { stack, nowMs }: Pick<StackPass, 'stack' | 'nowMs'>): StackView {
  const services = servicesOfStack(tx, stack);
  const revisions = revisionsOf(tx, stack);
  const newest = revisions.at(-1);
  const current = newest !== undefined && matchesServices(newest, services) ? newest : undefined;
  const known = latestOf(tx, stack);
  const next = withServiceUpdates(tx, known, { services, nowMs });
  const isUpdated = next.number !== known.number || next.services.length !== known.services.length;
  const isStored = deploymentsOf(tx, stack).some(({ number }) => number === next.number);
  const latest = isStored ? next : { ...next, ...undoTarget(tx, stack, services, nowMs) };
  return { tx, services, revisions, current, latest, isUpdated, nowMs };
}

/**
 * Stores new service updates and crashes in the newest deployment, and marks the current revision if it has failed.
 * Returns the names of the services whose failed updates may need a rollback, and whether there were new updates.
 */
export function recordUpdates(
  tx: WriteTransaction,
  pass: StackPass,
): { readonly failed: readonly string[]; readonly isUpdated: boolean } {
  const view = viewOf(tx, pass);
  const isLeftAsItIs = (one: TrackedService): boolean =>
    hasUnhandledFailure(one) && !pass.settings.goesBack && !goesBackByDefault(view, one);
  const latest = withFailuresHandled(view.latest, isLeftAsItIs);
  storeLatest(tx, pass.deps.random, latest);
  const mark = view.current && setbackOf(view);
  if (view.current !== undefined && mark === 'failed') markRevision(tx, view.current, mark);
  if (mark === 'new') for (const revision of suspectRevisions(view)) markRevision(tx, revision, mark);
  for (const revision of revisionsOfFailedReleases(view)) markRevision(tx, revision, 'failed');
  return {
    failed: latest.stackStatus.services.filter(hasUnhandledFailure).map(({ name }) => name),
    isUpdated: view.isUpdated,
  };
}

/**
 * Stores a new revision if the services differ from the newest one, and removes the oldest revisions above the limits
 * for their number and size. Returns whether the current revision was `known`, is `new`, or is `too large` to store.
 */
export function updateRevisions(tx: WriteTransaction, pass: StackPass): 'known' | 'new' | 'too large' {
  const { stack, settings, deps, nowMs } = pass;
  const { services, current, latest } = viewOf(tx, pass);
  const revisionNow = current ?? recordRevision(tx, deps.random, { stack, services });
  const fits = revisionNow.bytes <= REVISIONS_BYTES_MAX;
  const stackStatus = {
    ...latest.stackStatus,
    tooLargeSinceMs: fits ? 0 : latest.stackStatus.tooLargeSinceMs || nowMs,
  };
  storeLatest(tx, deps.random, {
    ...latest,
    stackStatus,
    revision: latest.revision || (fits ? revisionNow.number : 0),
  });
  trimDeployments(tx, deps.random, stack);
  if (!fits) return 'too large';
  const revisions = revisionsOf(tx, stack);
  const lastGood = revisions.findLast(({ state }) => state === 'good');
  let bytes = revisions.reduce((sum, revision) => sum + revision.bytes, 0);
  let count = revisions.length;
  for (const revision of revisions) {
    if (count <= settings.kept && bytes <= REVISIONS_BYTES_MAX) break;
    const isNeeded = revision === lastGood || revision.number === latest.wayBack;
    if (revision.number === revisionNow.number || (isNeeded && bytes <= REVISIONS_BYTES_MAX)) continue;
    tx.remove('resource', revision.resource.id);
    count--;
    bytes -= revision.bytes;
  }
  return current === undefined ? 'new' : 'known';
}

/**
 * Updates the mark of the current revision: `ran`, `good` or `failed`. Returns true if it is good: the stack then needs
 * no polling until a service changes or a task fails.
 */
export function judgeRevision(tx: WriteTransaction, pass: StackPass): boolean {
  const view = viewOf(tx, pass);
  const mark = markFor(view);
  if (view.current !== undefined && mark !== undefined) markRevision(tx, view.current, mark);
  if ((mark ?? view.current?.state) !== 'good' || view.latest.stackStatus.services.some(hasUnhandledFailure))
    return false;
  // The stack is healthy, so clear the reasons why earlier rollbacks were refused.
  storeLatest(
    tx,
    pass.deps.random,
    withFailuresHandled(view.latest, () => true),
  );
  return true;
}

/** The rollback that the failed update of the service `name` calls for, as far as the store tells. */
export function intendedRollback(tx: ReadTransaction, pass: StackPass, name: string): IntendedRollback | undefined {
  const view = viewOf(tx, pass);
  const failed = unhandledFailureOf(view, name);
  const remedy = failed && remedyFor(view, failed);
  if (failed === undefined || remedy?.kind !== 'go-back') return undefined;
  return intend(tx, deploymentThatChanged(view, failed), remedy.target, remedy.plan);
}

/**
 * Decides what to do about the failed update of the service `name`, and rolls its deployment back if that is the
 * decision. Returns the number of the restored revision, or undefined if nothing was rolled back.
 * @throws RollbackRefused if a rollback is needed but impossible.
 */
export function rollBackFailedUpdate(
  tx: WriteTransaction,
  pass: StackPass,
  name: string,
  answers: NodeAnswers,
): number | undefined {
  const { stack, deps, nowMs } = pass;
  const view = viewOf(tx, pass);
  const failed = unhandledFailureOf(view, name);
  // Do nothing if a service has been updated since the quiet time ended: a user may be correcting the failure.
  if (failed === undefined || view.isUpdated) return undefined;
  const remedy = remedyFor(view, failed);
  if (remedy.kind === 'wait') return undefined;
  if (remedy.kind === 'refuse') throw new RollbackRefused(remedy.why);
  const latest = withFailuresHandled(
    view.latest,
    (one) => hasUnhandledFailure(one) && one.changedIn === failed.changedIn,
  );
  if (remedy.kind !== 'go-back') {
    storeLatest(tx, deps.random, latest);
    return undefined;
  }
  const { target } = remedy;
  const plan = withoutLosses(tx, stack, remedy.plan);
  const intended = intend(tx, deploymentThatChanged(view, failed), target, plan);
  const unsafe = whyUnsafe(intended, answers);
  if (unsafe !== undefined) throw new RollbackRefused(unsafe);
  const removed = new Set(plan.displaced?.map(({ now }) => now));
  const wentBack = {
    revision: target.number,
    atMs: nowMs,
    isData: isOnlyData(tx, plan),
    keepsMigration: keepsMigration(intended),
    addedServices: plan.kept
      .filter((kept) => !removed.has(kept))
      .filter((kept) => !isJob(kept) && intended.failed.services.some(({ serviceId }) => serviceId === kept.id))
      .map(nameOf),
  };
  const reason = `stack ${stack} went ${STACK_ROLLBACK_REASON} ${target.number}, as the update of ${name} failed`;
  const removeConflicting = (): void => removed.forEach((service) => deps.remove(tx, service));
  const switches = writeRollback(tx, { stack, target, reason, failure: plan, removeConflicting }, deps);
  const services = servicesOfStack(tx, stack);
  const opened = nextDeployment(latest, Deployment_Origin.AUTOMATIC_ROLLBACK, nowMs);
  const why = [whyFailed(view, name), ...switches].join('; ');
  // The stack is not back before the services that are rolling themselves back.
  const returning = services
    .filter((service) => hasRolledItselfBack(service) && isUpdating(service))
    .map((service) => deployedService(service, DeployedService_Change.UNCHANGED));
  storeLatest(tx, deps.random, {
    ...withServiceUpdates(tx, { ...opened, services: returning }, { services, nowMs, isSingleRequest: true }),
    ...undoTarget(tx, stack, services, nowMs),
    wentBack: create(WentBackSchema, { ...wentBack, why }),
  });
  return target.number;
}

/** Records why the failed update of a service cannot be rolled back. The rollback is not tried again. */
export function recordRefusal(tx: WriteTransaction, { stack, deps }: StackPass, name: string, why: string): void {
  storeLatest(
    tx,
    deps.random,
    withFailuresHandled(latestOf(tx, stack), (one) => hasUnhandledFailure(one) && one.name === name, why),
  );
}

function unhandledFailureOf({ latest }: StackView, name: string): TrackedService | undefined {
  return latest.stackStatus.services.find((one) => one.name === name && hasUnhandledFailure(one));
}

function deploymentThatChanged({ tx, latest }: StackView, { changedIn }: TrackedService): Deployment {
  return deploymentsOf(tx, latest.stack).find(({ number }) => number === changedIn) ?? latest;
}

function whyFailed({ tx, services, latest }: StackView, name: string): string {
  const release = releasedServices(releasingDeployment(deploymentsOf(tx, latest.stack))).find(
    (entry) => entry.name === name && entry.release.step === Release_Step.WITHDRAWN,
  )?.release;
  if (release !== undefined) return `${name}: ${releaseFailureText(release)}`;
  const [url] = failedUrls(latest.urls);
  if (url !== undefined) return `with that deployment, ${answerText(url)}`;
  const service = services.find((each) => nameOf(each) === name);
  const [task] = tx
    .find('task', by.service(service?.id ?? ''))
    .filter(hasFailed)
    .sort((a, b) => Number((b.meta?.version?.index ?? 0n) - (a.meta?.version?.index ?? 0n)));
  // A task that never gets healthy, or listens on another port, fails its deployment without ending.
  const ofLiveTask = latest.services.find((one) => one.name === name && one.endedTaskIds.length === 0)?.maskedReason;
  const cause = (service && failedWait(service)) ?? (ofLiveTask || (task && taskReason(task)));
  return `the update of ${name} failed${cause === undefined ? '' : `: ${cause}`}`;
}
