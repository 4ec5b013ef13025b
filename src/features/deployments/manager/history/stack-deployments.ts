import {
  create,
  DeployedService_Change,
  DeployedService_State,
  DeployedServiceSchema,
  Deployment_Origin,
  Deployment_State,
  DeploymentSchema,
  hasRolledItselfBack,
  isJob,
  msFromTimestamp,
  nameOf,
  timestampFromMs,
  TrackedService_CrashSchema,
  TrackedService_FailureSchema,
  TrackedServiceSchema,
  type DeployedService,
  type Deployment,
  type Service,
  type ServiceSpec,
  type StackStatus,
  type TrackedService,
} from '../../../../api/index.js';
import { cached, MINUTE_MS } from '../../../../base/index.js';
import type { ReadTransaction } from '../../../../store/index.js';
import { automaticChange } from '../../../automation/model/index.js';
import { failedUrls } from '../../../proxy/model/url-checks.js';
import {
  deploymentsOf,
  failedUpdateMs,
  QUIET_MS,
  recoveryMs,
  releaseOfVersion,
  releasingDeployment,
  runningMs,
  specDigest,
  taskDigest,
} from '../../../stacks/model/index.js';
import { isWaiting } from './start-order.js';
import { asInRevision } from './stack-revision.js';

/** How many crashing specs are remembered for each service. It equals the default number of revisions of a stack. */
const CRASHES_MAX = 10;

/**
 * When a service is first tracked, a failed update that is older than this starts no automatic rollback. It happened
 * before the stack had a history, and the user has presumably dealt with it or accepted it.
 */
const OLD_FAILURE_MS = 2 * MINUTE_MS;

const { CREATED, UPDATED, REPEATED, UNCHANGED, REMOVED } = DeployedService_Change;
const { UPDATES, DEPLOY, ROLLBACK, NEW_DATA } = Deployment_Origin;

/** The newest deployment of a stack, which carries the stack's status. */
export type LatestDeployment = Deployment & { readonly stackStatus: StackStatus };

/** An update, creation or removal of a service that the stack's status does not have yet. */
interface Update extends Pick<TrackedService, 'name' | 'serviceId' | 'specVersion' | 'digest' | 'updatedMs'> {
  readonly origin: Deployment_Origin;
  /** False if the service was updated with the same spec. */
  readonly isChange: boolean;
}

interface StackState {
  readonly services: readonly Service[];
  readonly nowMs: number;
  /**
   * Whether all updates belong to the deployment that is passed in. If not, they are grouped into deployments by time.
   */
  readonly isSingleRequest?: boolean;
}

/**
 * Adds the service updates that the stack's status lacks, and returns the newest deployment, without storing it. An
 * update joins the `known` deployment if it comes within the quiet time, has the same origin, and is of a service that
 * has no entry there yet. Otherwise it starts a new deployment.
 */
export function withServiceUpdates(
  tx: ReadTransaction,
  known: LatestDeployment,
  { services, nowMs, isSingleRequest = false }: StackState,
): LatestDeployment {
  const isWriting = known.state === Deployment_State.WRITING;
  if (isWriting && !isSingleRequest) return known;
  const current = new Map(services.map((service) => [nameOf(service), service]));
  const tracked = new Map(known.stackStatus.services.map((one) => [one.name, one]));
  const updates = updatesSince(known.stackStatus, services, nowMs);
  const releasing = releasingDeployment(deploymentsOf(tx, known.stack));
  let latest = known;
  let { changedMs } = known.stackStatus;
  let entries = new Map(known.services.map((one) => [one.name, one]));
  for (const { origin, isChange, ...update } of updates) {
    const { name, updatedMs } = update;
    const old = tracked.get(name);
    const service = current.get(name);
    const joinsLatest =
      changedMs > 0 && origin === latest.origin && isWithinQuietTime(changedMs, updatedMs) && !entries.has(name);
    if (!isSingleRequest && !joinsLatest) {
      latest = nextDeployment(latest, origin, updatedMs);
      entries = new Map();
    }
    if (!isSingleRequest) changedMs = updatedMs;
    // `changedIn` is the number of the deployment that last changed the service. New data of a secret or config leave
    // that number as it is if the earlier change is unfinished: its update has failed, or the service still waits for
    // the services that start before it. A rollback of the earlier deployment then still includes this service.
    const isRetry =
      origin === NEW_DATA && old && (hasUnhandledFailure(old) || (service !== undefined && isWaiting(tx, service)));
    // The same holds for scaling and other single changes that keep a version whose release is still judged.
    const isJudged = origin === UPDATES && service !== undefined && releaseOfVersion(releasing, service) !== undefined;
    const isNew = old === undefined || (isChange && !isRetry && !isJudged);
    const { changedIn, changedBy } = isNew ? { changedIn: latest.number, changedBy: latest.origin } : old;
    const failure = old === undefined ? oldFailure(service, nowMs) : undefined;
    tracked.set(
      name,
      create(TrackedServiceSchema, { ...update, changedIn, changedBy, failure, crashes: old?.crashes ?? [] }),
    );
    if (!isWriting)
      entries.set(name, entryOf(old ?? update, service, changedIn === latest.number || (isJudged && isChange)));
  }
  if (updates.length > 0 && !isWriting) latest = reopened(latest, [...entries.values()]);
  // A service stays in the status while the deployment that last changed it is in use: it is the newest deployment, or
  // the last one to have changed an existing service. That is always true for existing services, so the filter drops
  // only removed ones. Until then, a rollback of the deployment that removed a service must create it again.
  const deploymentsInUse = new Set([
    latest.number,
    ...services.map((service) => tracked.get(nameOf(service))?.changedIn),
  ]);
  const kept = [...tracked.values()]
    .filter(({ changedIn }) => deploymentsInUse.has(changedIn))
    .map((one) => withHealth(tx, one, current.get(one.name), { latest, releasing, nowMs }));
  return { ...latest, stackStatus: { ...latest.stackStatus, services: kept, changedMs } };
}

/** The updates, creations and removals of services that the status does not have yet, oldest first. */
function updatesSince(status: StackStatus, services: readonly Service[], nowMs: number): readonly Update[] {
  const tracked = new Map(status.services.map((one) => [one.name, one]));
  const currentNames = new Set(services.map(nameOf));
  const updates = services.flatMap((service) => updateOf(service, tracked.get(nameOf(service))) ?? []);
  const removals = status.services
    .filter(({ name, serviceId }) => serviceId !== '' && !currentNames.has(name))
    .map(({ name }) => removal(name, nowMs));
  return [...updates, ...removals].sort((a, b) => a.updatedMs - b.updatedMs);
}

/** Makes the record of the stack's next deployment. It has no entries yet, and inherits the stack's status. */
export function nextDeployment(
  { stack, number, stackStatus }: LatestDeployment,
  origin: Deployment_Origin,
  atMs: number,
): LatestDeployment {
  const next = {
    stack,
    number: Math.max(number, stackStatus.removedNumber) + 1,
    origin,
    startedAt: timestampFromMs(atMs),
  };
  return { ...create(DeploymentSchema, next), stackStatus: { ...stackStatus, changedMs: 0 } };
}

/**
 * Sets the deployment back to RUNNING with these entries, because a further change has joined it, perhaps after its
 * end.
 */
function reopened(latest: LatestDeployment, services: readonly DeployedService[]): LatestDeployment {
  const running = { state: Deployment_State.RUNNING, reason: '', endedAt: undefined, failedAt: undefined, revision: 0 };
  return { ...latest, ...running, urls: [], services: services.toSorted((a, b) => (a.name < b.name ? -1 : 1)) };
}

/**
 * Makes the entry for one service in a deployment that consists of single changes. No plan says what kind of change it
 * was, so this function derives the kind from the service, and passes it to `deployedService`.
 * @param service undefined if the service was removed.
 * @param isChanged false if the service was only updated with the same spec.
 */
export function entryOf(
  { name, serviceId }: Pick<TrackedService, 'name' | 'serviceId'>,
  service: Service | undefined,
  isChanged: boolean,
): DeployedService {
  if (service === undefined) return create(DeployedServiceSchema, { name, serviceId, change: REMOVED });
  if (!isChanged) return deployedService(service, isJob(service) ? REPEATED : UNCHANGED);
  const isNew = service.previousSpec === undefined && service.updateStatus === undefined;
  return deployedService(service, isNew ? CREATED : UPDATED);
}

/** Makes the entry for a service in a deployment's record, for a known kind of change. It is judged later. */
export function deployedService(service: Service, change: DeployedService_Change): DeployedService {
  return create(DeployedServiceSchema, {
    ...versionOf(service),
    name: nameOf(service),
    change,
    digest: digestOf(service),
    isJob: isJob(service),
  });
}

/**
 * Compares a service with `old`, which is what the stack's status has about it. Returns the update that has happened
 * since, or undefined if there was none.
 */
function updateOf(service: Service, old: TrackedService | undefined): Update | undefined {
  const version = versionOf(service);
  const updatedMs = msFromTimestamp(service.updateStatus?.startedAt ?? service.meta?.updatedAt);
  const isRolledBack = hasRolledItselfBack(service);
  if (old !== undefined) {
    const isSame = isSameVersion(old, version);
    // When a service rolls itself back, that is normally not a new update. It does count if the failed update was never
    // tracked, because the rollback is then the only trace of that update.
    const isRollbackKnown =
      old.failure?.startedMs === updatedMs || (!isSame && isWithinQuietTime(old.updatedMs, updatedMs));
    if (isRolledBack ? isRollbackKnown : isSame) return undefined;
  }
  const digest = digestOf(service);
  const isChange = isRolledBack || digest !== old?.digest;
  const kind = automaticChange(service)?.kind;
  const automaticOrigin = kind === 'data' ? NEW_DATA : ROLLBACK;
  const origin = kind === undefined ? UPDATES : automaticOrigin;
  return isChange || origin === UPDATES
    ? { ...version, name: nameOf(service), digest, updatedMs, origin, isChange }
    : undefined;
}

function removal(name: string, nowMs: number): Update {
  return { name, serviceId: '', specVersion: 0n, digest: '', updatedMs: nowMs, origin: UPDATES, isChange: true };
}

interface HealthContext {
  readonly latest: Deployment;
  /** The deployment whose releases are in force. */
  readonly releasing: Deployment | undefined;
  readonly nowMs: number;
}

/** Updates a service's part of the stack's status with its current version, its failed update and its crashes. */
function withHealth(
  tx: ReadTransaction,
  tracked: TrackedService,
  service: Service | undefined,
  { latest, releasing, nowMs }: HealthContext,
): TrackedService {
  if (service === undefined) return tracked;
  const version = versionOf(service);
  const startedMs =
    (releaseOfVersion(releasing, service)?.failedMs || failedUpdateMs(service)) ?? failedDeploymentMs(tracked, latest);
  return {
    ...tracked,
    ...version,
    digest: isSameVersion(version, tracked) ? tracked.digest : digestOf(service),
    failure: tracked.failure?.startedMs === startedMs ? tracked.failure : failureAt(startedMs, false),
    crashes: crashesOf(tx, service, tracked.crashes, nowMs),
  };
}

function oldFailure(service: Service | undefined, nowMs: number): TrackedService['failure'] {
  const startedMs = service && failedUpdateMs(service);
  return nowMs - (startedMs ?? nowMs) < OLD_FAILURE_MS ? undefined : failureAt(startedMs, true);
}

function failureAt(startedMs: number | undefined, isHandled: boolean): TrackedService['failure'] {
  return startedMs === undefined ? undefined : create(TrackedService_FailureSchema, { startedMs, isHandled });
}

/**
 * If the newest deployment was made by `swarmctl stack deploy` and has failed because of this service, returns its
 * start time, which identifies the failure. If a URL has failed, every service that the deployment changed counts as a
 * cause.
 */
function failedDeploymentMs({ name, changedIn }: TrackedService, latest: Deployment): number | undefined {
  if (changedIn !== latest.number || latest.origin !== DEPLOY || latest.state !== Deployment_State.FAILED)
    return undefined;
  const isCause = latest.services.some((one) => one.name === name && one.state === DeployedService_State.FAILED);
  return isCause || failedUrls(latest.urls).length > 0 ? msFromTimestamp(latest.startedAt) : undefined;
}

type Crashes = TrackedService['crashes'];

/**
 * Updates the list of the service's specs that were seen crashing. The current spec is added if it crashes, together
 * with the time for which its tasks must run to prove that it has recovered (`crash.recoveryMs`). The spec is removed
 * once they have run that long, and the task history no longer shows it as crashing.
 */
function crashesOf(tx: ReadTransaction, service: Service, known: Crashes, nowMs: number): Crashes {
  const digest = taskDigest(service.spec?.task);
  const crash = known.find((each) => each.digest === digest);
  const neededMs = recoveryMs(tx, service, nowMs);
  if (crash === undefined) {
    if (neededMs === undefined) return known;
    return [...known, create(TrackedService_CrashSchema, { digest, recoveryMs: neededMs })].slice(-CRASHES_MAX);
  }
  const hasRecovered = neededMs === undefined && runningMs(tx, service, nowMs) >= crash.recoveryMs;
  return hasRecovered ? known.filter((each) => each !== crash) : known;
}

/** Whether this spec of a service was last seen crashing. */
export function isCrashing({ stackStatus }: LatestDeployment, service: Service): boolean {
  const tracked = byName(stackStatus.services).get(nameOf(service));
  return tracked?.crashes.some(({ digest }) => digest === taskDigest(service.spec?.task)) === true;
}

const byName = cached((services: readonly TrackedService[]) => new Map(services.map((one) => [one.name, one])));

/** Whether an update of the service has failed, and the leader has not yet decided whether to roll the stack back. */
export function hasUnhandledFailure({ failure }: TrackedService): boolean {
  return failure?.isHandled === false;
}

/**
 * Marks the failures of the selected services as handled, so that they start no automatic rollback any more.
 * @param refusal why the stack could not roll back, if that was the decision.
 */
export function withFailuresHandled(
  latest: LatestDeployment,
  isSelected: (tracked: TrackedService) => boolean,
  refusal = '',
): LatestDeployment {
  const services = latest.stackStatus.services.map((one) =>
    one.failure !== undefined && isSelected(one)
      ? { ...one, failure: { ...one.failure, isHandled: true, refusal } }
      : one,
  );
  return { ...latest, stackStatus: { ...latest.stackStatus, services } };
}

function isWithinQuietTime(earlierMs: number, laterMs: number): boolean {
  return Math.abs(laterMs - earlierMs) < QUIET_MS.deployment;
}

type ServiceVersion = Pick<TrackedService, 'serviceId' | 'specVersion'>;

function versionOf({ id, specVersion }: Service): ServiceVersion {
  return { serviceId: id, specVersion: specVersion?.index ?? 0n };
}

/** Whether both arguments have the same service id and the same spec version. */
function isSameVersion(one: ServiceVersion, other: ServiceVersion | undefined): boolean {
  return one.serviceId === other?.serviceId && one.specVersion === other.specVersion;
}

const DIGESTS = new WeakMap<ServiceSpec, string>();

/** A hash of a service's spec as the user wrote it. What the swarm adds to the spec does not change the hash. */
export function digestOf(service: Service): string {
  if (service.spec === undefined) return '';
  // The hash ignores the names of secrets and configs, so `asInRevision` gets a lookup that finds none.
  const digest =
    DIGESTS.get(service.spec) ?? specDigest(asInRevision({ get: () => undefined }, service).spec as ServiceSpec);
  DIGESTS.set(service.spec, digest);
  return digest;
}
