import {
  createdMs,
  Deployment_Origin,
  hasRolledItselfBack,
  imageOfSpec,
  isPaused,
  msFromTimestamp,
  nameOf,
  PortConfig_PublishMode,
  Release_Step,
  UrlCheck_State,
  type Release,
  type Service,
  type ServiceSpec,
  type TrackedService,
  type UrlCheck,
} from '../../../../api/index.js';
import { THRESHOLDS } from '../../../../specs/replicas.js';
import type { ReadTransaction } from '../../../../store/index.js';
import { publishedPorts } from '../../../ports/model/index.js';
import { hasHostLabel } from '../../../proxy/model/labels.js';
import { urlFailureOf } from '../../../proxy/model/site-states.js';
import { failedUrls, NOT_FOUND } from '../../../proxy/model/url-checks.js';
import { withDataOf, withDueData } from '../../../secret-versions/manager/index.js';
import {
  deploymentsOf,
  firstOfWatch,
  isSingleRequest,
  isFinished,
  isWatched,
  pausesOnFailure,
  recoveryMs,
  releaseOfVersion,
  releasingDeployment,
  runningMs,
  serviceIn,
  servicesIn,
  taskDigest,
  type StackRevision,
} from '../../../stacks/model/index.js';
import { displacedBy } from './displaced-services.js';
import { isCrashing, hasUnhandledFailure, type LatestDeployment } from './stack-deployments.js';
import { rollbackChanges } from './stack-rollback.js';
import {
  asInRevision,
  isSameService,
  matchesVersion,
  type RollbackChanges,
  type RevisionMark,
} from './stack-revision.js';
import { suspectRevisions } from './suspect-revisions.js';

/** A stack at one moment. */
export interface StackView {
  readonly tx: ReadTransaction;
  readonly services: readonly Service[];
  readonly revisions: readonly StackRevision[];
  /** The newest revision, if it matches the current services. */
  readonly current: StackRevision | undefined;
  /** The newest deployment, including all service updates so far. It may be ahead of the stored record. */
  readonly latest: LatestDeployment;
  /** Whether a service was updated since the newest deployment was stored. */
  readonly isUpdated: boolean;
  readonly nowMs: number;
}

/**
 * What to do about a failed update: decide later (`wait`), nothing (`none`), report that the stack cannot roll back
 * (`refuse`), or roll it back (`go-back`).
 */
export type Remedy =
  | { readonly kind: 'wait' | 'none' }
  | { readonly kind: 'refuse'; readonly why: string }
  | { readonly kind: 'go-back'; readonly target: StackRevision; readonly plan: RollbackChanges };

/**
 * Whether a failure of the service rolls its deployment back without a label that asks for it. That is so for
 * `swarmctl stack deploy`, unless it has changed a service with `failure_action: pause`. Single changes keep Docker's
 * defaults.
 */
export function goesBackByDefault({ latest, services }: StackView, failed: TrackedService): boolean {
  const changedWith = latest.stackStatus.services.filter(({ changedIn }) => changedIn === failed.changedIn);
  const ids = new Set(changedWith.map(({ serviceId }) => serviceId));
  return isDeployed(failed) && !services.some((service) => ids.has(service.id) && pausesOnFailure(service));
}

/**
 * Decides whether to roll back a failed update, together with the services that were changed with it, and to which
 * revision.
 */
export function remedyFor(view: StackView, failed: TrackedService): Remedy {
  const { tx, latest, nowMs } = view;
  const changedWith = latest.stackStatus.services.filter(({ changedIn }) => changedIn === failed.changedIn);
  const names = new Set(changedWith.map(({ name }) => name));
  const services = view.services.filter((each) => names.has(nameOf(each)));
  const service = services.find((each) => nameOf(each) === failed.name);
  if (service?.spec === undefined) return { kind: 'none' };
  if (isRollback(failed.changedBy)) return { kind: 'refuse', why: 'that update was already a rollback of the stack' };
  // The stack has already been rolled back since the failure.
  const isEarlier = (failed.failure?.startedMs ?? 0) <= msFromTimestamp(latest.startedAt);
  if (view.current?.from !== undefined && isRollback(latest.origin) && isEarlier) return { kind: 'none' };
  // The service is about to get new data of a secret or config, which may fix it.
  if (withDueData(tx, service.spec) !== service.spec) return { kind: 'wait' };
  const areAllRolledBack =
    services.length === names.size && services.every((each) => hasRolledItselfBack(each) && !isBroken(view, each));
  if (areAllRolledBack) {
    const isSteady = services.every((each) => runningMs(tx, each, nowMs) >= THRESHOLDS.revision.steadyMs);
    return { kind: isSteady || isDeployed(failed) ? 'none' : 'wait' };
  }
  const candidates = rollbackCandidates(view, failed);
  // A first deployment has nothing to go back to, and its own failure says enough.
  if (candidates.length === 0 && isDeployed(failed)) return { kind: 'none' };
  for (const target of candidates) {
    const plan = rollbackLimitedTo(view, target, names, failed.changedBy === Deployment_Origin.NEW_DATA);
    // If the rollback changes a broken service, check only the changed services for earlier crashes. Another service,
    // which has rolled itself back already, may be crashing only because of the broken one.
    const fixesCause = plan.changed.some(({ now }) => isBroken(view, now));
    const changed = new Set([...plan.changed.map(({ now }) => now), ...plan.created].map(nameOf));
    const restored = servicesIn(target).filter((each) => (fixesCause ? changed : names).has(nameOf(each)));
    // Skip a revision whose specs are known to crash. The stack's status may lack the crashes from a time when the
    // leader ran stock Docker. Every leader keeps the task history, so that is asked too.
    if (restored.some((each) => isCrashing(latest, each) || recoveryMs(tx, each, nowMs) !== undefined)) continue;
    const isAdded = isDeployed(failed) && plan.kept.includes(service);
    if (isBroken(view, service) && !fixesCause && !isAdded) break;
    if (changed.size > 0 && failsInBothVersions(view, plan))
      return { kind: 'refuse', why: 'the old version fails too' };
    return changed.size === 0 ? { kind: 'none' } : { kind: 'go-back', target, plan };
  }
  return { kind: 'refuse', why: 'no earlier revision with that service has stayed healthy' };
}

/**
 * The revisions that have served, newest first. Those that a rollback has skipped are left out: after a rollback from 5
 * to 3, these are 4 and 5. Single changes may be halves of a deployment, so for them a revision must have lasted.
 */
function rollbackCandidates({ revisions, services }: StackView, failed: TrackedService): readonly StackRevision[] {
  const hasServed = (revision: StackRevision): boolean =>
    isDeployed(failed) ? revision.hasRun && !matchesVersion(revision, services) : revision.state === 'good';
  const isAbandoned = ({ number }: StackRevision): boolean =>
    revisions.some((later) => later.number > number && (later.from ?? Infinity) < number);
  return revisions.filter((revision) => hasServed(revision) && !isAbandoned(revision)).reverse();
}

/**
 * The changes of a rollback to `target`, limited to the services in `names`. With `isData`, only their secrets and
 * configs are restored.
 */
function rollbackLimitedTo(
  { tx, services }: StackView,
  target: StackRevision,
  names: ReadonlySet<string>,
  isData: boolean,
): RollbackChanges {
  const { changed, created, kept } = rollbackChanges(target, services);
  const onlyData = (earlier: Service, now: Service): Service => ({
    ...earlier,
    scaledFrom: now.scaledFrom,
    spec: withDataOf(tx, now.spec as ServiceSpec, earlier.spec),
  });
  const isNamed = (service: Service): boolean => names.has(nameOf(service));
  const plan = {
    changed: changed
      .filter(({ now }) => names.has(nameOf(now)))
      .map(({ earlier, now }) => ({ earlier: isData ? asInRevision(tx, onlyData(earlier, now)) : earlier, now }))
      .filter(({ earlier, now }) => !isSameService(earlier, now)),
    created: created.filter(isNamed),
  };
  const restored = [...plan.changed.map(({ earlier }) => earlier), ...plan.created];
  return { ...plan, kept, displaced: displacedBy(restored, kept.filter(isNamed)) };
}

/** Whether a rollback changes nothing but secrets and configs. */
export function isOnlyData(tx: ReadTransaction, { changed, created }: RollbackChanges): boolean {
  const isSameOtherwise = ({ earlier, now }: RollbackChanges['changed'][number]): boolean =>
    isSameService(earlier, { ...now, spec: withDataOf(tx, now.spec as ServiceSpec, earlier.spec) });
  return created.length === 0 && changed.every(isSameOtherwise);
}

/** The part of {@link markFor} that takes a mark away. It is much cheaper, because it asks for no running tasks. */
export function setbackOf(view: StackView): 'failed' | 'new' | undefined {
  const { tx, services, latest } = view;
  if (releasesIn(view, services).some(({ step }) => step === Release_Step.WITHDRAWN)) return 'failed';
  if (services.some((service) => failsRevision(view, service)) || shareAPort(services)) return 'failed';
  if (failedUrls(latest.urls).some(({ status }) => status === NOT_FOUND)) return 'failed';
  const urlFailure = urlFailureOf(tx, services);
  if (urlFailure === 'broken') return failedUrls(latest.urls).length > 0 ? 'failed' : undefined;
  return suspectRevisions(view).length > 0 ? 'new' : undefined;
}

/**
 * Judges the current revision by its services, tasks and URLs. Returns undefined if the revision's mark should stay as it is.
 */
export function markFor(view: StackView): RevisionMark | undefined {
  const { tx, services, latest, current, nowMs } = view;
  const [setback, urlFailure] = [setbackOf(view), urlFailureOf(tx, services)];
  if (setback !== undefined || urlFailure === 'broken') return setback;
  // A good revision stays good here: nothing has crashed, so missing tasks have only lost their node, which is not the
  // revision's fault. While a failed update awaits a decision, the revision's mark does not change either.
  if (current?.state === 'good' || latest.stackStatus.services.some(hasUnhandledFailure)) return undefined;
  const leastMs = Math.min(...services.map((service) => runningMs(tx, service, nowMs)));
  if (leastMs < 0) return undefined;
  if (urlFailure === 'never-worked') return 'ran';
  const awaitsUrls = isSingleRequest(latest) && !isFinished(latest) && services.some(({ spec }) => hasHostLabel(spec));
  if (awaitsUrls || services.some((service) => isUnproven(view, service))) return 'ran';
  // A service that has crashed under an earlier revision has yet to prove that it has recovered.
  if (services.some((service) => isCrashing(latest, service))) return 'ran';
  const isGood = leastMs >= THRESHOLDS.revision.steadyMs && !services.some((service) => hasLostAllNodes(view, service));
  return isGood ? 'good' : 'ran';
}

/** The revisions from before the current one with a version whose release has failed, as when it was scaled since. */
export function revisionsOfFailedReleases(view: StackView): readonly StackRevision[] {
  const failed = releasesIn(view, view.services).filter(({ step }) => step === Release_Step.WITHDRAWN);
  if (failed.length === 0) return [];
  const history = deploymentsOf(view.tx, view.latest.stack);
  const releasing = releasingDeployment(history) ?? view.latest;
  const first = Math.min(...failed.map((release) => firstOfWatch(history, releasing, release).revision || Infinity));
  const hasFailed = ({ spec }: Service): boolean =>
    failed.some((release) => release.taskDigest === taskDigest(spec?.task));
  return view.revisions.filter((one) => one.number >= first && one !== view.current && servicesIn(one).some(hasFailed));
}

/**
 * Whether only URLs have failed, and have done so in the old version too. A rollback may still help if it changes a
 * service with another image, such as the database of both.
 */
function failsInBothVersions(view: StackView, plan: RollbackChanges): boolean {
  const names = new Set(failedUrls(view.latest.urls).map(({ service }) => service));
  const failing = view.services.filter((service) => names.has(nameOf(service)));
  const excused = releasesIn(view, failing).filter(({ haveBothFailed, failedMs }) => haveBothFailed && failedMs === 0);
  const images = new Set(failing.map(({ spec }) => imageOfSpec(spec?.task)));
  const changesOthers =
    plan.created.length > 0 || plan.changed.some(({ now }) => !images.has(imageOfSpec(now.spec?.task)));
  return failing.length > 0 && excused.length === failing.length && !changesOthers;
}

/** Whether the service's checks could not tell its versions apart, as during an overload, and its watch still may. */
function isUnproven(view: StackView, service: Service): boolean {
  const [release] = releasesIn(view, [service]);
  const isSkipped = (url: UrlCheck): boolean => url.service === nameOf(service) && url.state === UrlCheck_State.SKIPPED;
  return isWatched(release) && (release?.haveBothFailed === true || view.latest.urls.some(isSkipped));
}

function releasesIn({ tx, latest }: StackView, services: readonly Service[]): readonly Release[] {
  const releasing = releasingDeployment(deploymentsOf(tx, latest.stack));
  return services.flatMap((service) => releaseOfVersion(releasing, service) ?? []);
}

function isDeployed({ changedBy }: TrackedService): boolean {
  return changedBy === Deployment_Origin.DEPLOY;
}

function isRollback(origin: Deployment_Origin): boolean {
  return origin === Deployment_Origin.ROLLBACK || origin === Deployment_Origin.AUTOMATIC_ROLLBACK;
}

/** Whether the service's update is paused, or its spec was last seen crashing. */
function isBroken({ latest }: StackView, service: Service): boolean {
  return isPaused(service) || isCrashing(latest, service);
}

/**
 * Whether the service makes the current revision fail. Its crashes under earlier revisions do not count, because this
 * one may have removed their cause, such as a wrong setting of another service.
 */
function failsRevision(view: StackView, service: Service): boolean {
  const { tx, current, nowMs } = view;
  if (!isBroken(view, service)) return false;
  if (isPaused(service) || current === undefined || current.state === 'failed') return true;
  return recoveryMs(tx, service, nowMs, createdMs(current.resource)) !== undefined;
}

/**
 * Whether two services publish the same ingress port. That happens if a service rolls itself back to a port that
 * another has taken meanwhile. Such a revision counts as failed, because a rollback to it would be refused.
 */
function shareAPort(services: readonly Service[]): boolean {
  const keys = services.flatMap(({ spec }) => (spec ? [...publishedPorts(spec, PortConfig_PublishMode.INGRESS)] : []));
  return new Set(keys).size < keys.length;
}

/**
 * Whether a global service matches no node, and its constraints differ from those in the last good revision. Such a
 * service has no task that could fail, so without this check the revision would become good.
 */
function hasLostAllNodes({ tx, revisions, nowMs }: StackView, service: Service): boolean {
  if (service.spec?.mode.case !== 'global' || runningMs(tx, service, nowMs) !== Infinity) return false;
  const good = revisions.findLast(({ state }) => state === 'good');
  const earlier = good && serviceIn(good, nameOf(service));
  const constraints = ({ spec }: Service): string => spec?.task?.placement?.constraints.join() ?? '';
  return earlier !== undefined && constraints(earlier) !== constraints(service);
}
