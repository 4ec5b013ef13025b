import {
  create,
  DeployedService_Change,
  Deployment_Origin,
  imageOfSpec,
  isJob,
  msFromTimestamp,
  Release_Step,
  ReleaseSchema,
  type DeployedService,
  type Deployment,
  type Release,
  type RequestCounts,
  type Service,
} from '../../../../api/index.js';
import { HOUR_MS } from '../../../../base/index.js';
import { networkModeOf } from '../../../../specs/groups.js';
import { memberOf } from '../../../../specs/members.js';
import { replicaCountOf } from '../../../../specs/scaling.js';
import type { ReadTransaction } from '../../../../store/index.js';
import type { ReleaseTraffic } from '../../../proxy/manager/index.js';
import { hasStickySessions } from '../../../proxy/model/index.js';
import { noRequests, requestsIn, slowerThan, slowSecondsOf } from '../../../proxy/model/request-counts.js';
import {
  deploymentsOf,
  isWatched,
  releasedServices,
  releaseOfVersion,
  releasingDeployment,
  revisionsOf,
  servicesOfStack,
  taskDigest,
} from '../../../stacks/model/index.js';
import { storedUpstreamOf } from '../../../start-order/model/stored-upstream.js';
import { matchesVersion } from '../../manager/history/stack-revision.js';
import { isBusy } from './steps.js';
import { canCompare, isOfRelease, isRouted, servingTasks } from './tasks.js';

const { CREATED, UPDATED, UNCHANGED } = DeployedService_Change;

/** The rate that is assumed until a proxy has reported to a new leader. It is enough for a trial. */
const UNKNOWN_RATE = 1;

export type Traffic = Pick<ReleaseTraffic, 'requestsPerSecond' | 'lastHour' | 'take' | 'admissionOf'>;

/**
 * Gives a release to each service of a written deployment that still runs tasks of another version. A service that
 * it leaves unchanged stays under its watch, unless a job changes: the old version has not run on that job's schema.
 * A rollback begins no release.
 */
export function withReleases(tx: ReadTransaction, deployment: Deployment, traffic: Traffic | undefined): Deployment {
  if (deployment.origin !== Deployment_Origin.DEPLOY) return deployment;
  const history = deploymentsOf(tx, deployment.stack).filter((one) => one.number < deployment.number);
  const before = releasingDeployment(history);
  const nowMs = msFromTimestamp(deployment.startedAt);
  const recentlyFailed = history.flatMap(releasedServices).filter(({ release }) => hasFailedLately(release, nowMs));
  const replaced = new Map(
    [...releasedServices(before), ...recentlyFailed].map(({ serviceId, release }) => [serviceId, release]),
  );
  const repeated = before && isUnchangedSince(tx, before) ? before : undefined;
  const earlier = new Map(releasedServices(before).map((entry) => [entry.serviceId, entry]));
  const migrates = changesAJob(deployment);
  const services = deployment.services.map((entry) => {
    const service = tx.get('service', entry.serviceId);
    if (service === undefined) return entry;
    const isContinued = repeated !== undefined || (entry.change === UNCHANGED && !migrates);
    const last = isContinued ? releaseOfVersion(before, service) : undefined;
    const oldDigest = earlier.get(service.id)?.oldDigest ?? '';
    const begun = isWatched(last)
      ? undefined
      : releaseOf(tx, service, { entries: deployment.services, replaced: replaced.get(service.id), traffic, nowMs });
    if (begun !== undefined) return { ...entry, release: begun };
    return isWatched(last) || last?.step === Release_Step.WITHDRAWN ? { ...entry, release: last, oldDigest } : entry;
  });
  if (repeated === undefined || !services.some(({ release }) => release)) return { ...deployment, services };
  return { ...deployment, services, wayBack: repeated.wayBack, wayBackPrunes: repeated.wayBackPrunes };
}

export function changesAJob({ services }: Deployment): boolean {
  return services.some(({ isJob: isAJob, change }) => isAJob && (change === CREATED || change === UPDATED));
}

/** Whether nothing but scaling has changed the stack since the deployment. */
function isUnchangedSince(tx: ReadTransaction, { stack, revision }: Deployment): boolean {
  const services = servicesOfStack(tx, stack);
  const since = revisionsOf(tx, stack).filter(({ number }) => number >= revision);
  return since[0]?.number === revision && since.every((one) => matchesVersion(one, services));
}

export interface Beginning {
  /** The services that are changed together with this one. */
  readonly entries: readonly DeployedService[];
  /** The last release that has failed lately, or else that of the version before. */
  readonly replaced: Release | undefined;
  readonly traffic: Traffic | undefined;
  readonly nowMs: number;
}

/** Undefined unless the service's version takes over from a running one. */
export function releaseOf(
  tx: ReadTransaction,
  service: Service,
  { entries, replaced, traffic, nowMs }: Beginning,
): Release | undefined {
  // Members of a replicated group take turns by rules of their own.
  if (isJob(service) || memberOf(service) !== undefined) return undefined;
  if (replicaCountOf(service.spec) === 0n) return undefined;
  const version = { taskDigest: taskDigest(service.spec?.task) };
  if (servingTasks(tx, service).every(({ spec }) => isOfRelease(version, spec))) return undefined;
  if (!isRouted(tx, service)) return create(ReleaseSchema, version);
  const requestsPerSecond = traffic?.requestsPerSecond(service.id) ?? UNKNOWN_RATE;
  const isComparable = canCompare(tx, service);
  // The errors of a version that has not passed its watch must not become the usual ones.
  const isSettled = replaced?.step === Release_Step.OVER && !hasFailedLately(replaced, nowMs);
  const inherited = isSettled ? undefined : replaced?.usual;
  return create(ReleaseSchema, {
    ...version,
    isRouted: true,
    isSticky: hasStickySessions(service.spec),
    isCompared: isComparable && isBusy(requestsPerSecond),
    requestsPerSecond,
    usual: inherited ?? usualOf(traffic?.lastHour(service.id) ?? noRequests()),
    workerIds: isComparable ? workersOf(tx, service, entries) : [],
  });
}

/** Whether its requests are still among those of the last hour, which tell what is usual. */
function hasFailedLately({ failedMs }: Release, nowMs: number): boolean {
  return failedMs > 0 && Math.abs(nowMs - failedMs) < HOUR_MS;
}

function usualOf(counts: RequestCounts) {
  const requests = Math.max(1, requestsIn(counts));
  const slowSeconds = slowSecondsOf(counts);
  const slowShare = slowerThan(counts, slowSeconds) / requests;
  return { errorShare: counts.serverErrors / requests, slowShare, slowSeconds };
}

/**
 * The ids of the updated services that have the same image and no host name. Nothing compares them, so they wait for
 * this service's trial. Those that a routed service needs cannot wait.
 */
function workersOf(tx: ReadTransaction, routed: Service, entries: readonly DeployedService[]): string[] {
  const updated = entries
    .filter(({ change, isJob: isAJob }) => change === UPDATED && !isAJob)
    .flatMap(({ serviceId }) => tx.get('service', serviceId) ?? []);
  const alike = updated.filter(
    (one) => imageOfSpec(one.spec?.task) === imageOfSpec(routed.spec?.task) && !isRouted(tx, one),
  );
  if (alike.length === 0) return [];
  const needed = updated.filter((one) => isRouted(tx, one)).flatMap((one) => storedUpstreamOf(tx, one));
  return alike
    .filter((one) => memberOf(one) === undefined && networkModeOf(one.spec?.task)?.kind !== 'sidecar')
    .map(({ id }) => id)
    .filter((id) => !needed.some(({ service }) => service?.id === id));
}
