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
import { MINUTE_MS } from '../../../../base/index.js';
import type { ReadTransaction } from '../../../../store/index.js';
import { automaticChange } from '../../../automation/model/index.js';
import { failedUrls } from '../../../proxy/model/url-checks.js';
import {
  failedUpdateMs,
  QUIET_MS,
  recoveryMs,
  runningMs,
  specDigest,
  taskDigest,
} from '../../../stacks/model/index.js';
import { isWaiting } from './start-order.js';
import { asInRevision } from './stack-revision.js';

/** Crashing specs to remember for each service: as many as a stack keeps revisions by default. */
export const CRASHES_MAX = 10;

/** A failure that is this much older than the stack's history was dealt with, or accepted, under an earlier release. */
const OLD_FAILURE_MS = 2 * MINUTE_MS;

const { CREATED, UPDATED, REPEATED, UNCHANGED, REMOVED } = DeployedService_Change;
const { UPDATES, DEPLOY, ROLLBACK, NEW_DATA } = Deployment_Origin;

/** The newest deployment of a stack, which carries the stack's status. */
export type LatestDeployment = Deployment & { readonly stackStatus: StackStatus };

/** An update, creation or removal of a service that no leader has noted yet. */
interface Update extends Pick<TrackedService, 'name' | 'serviceId' | 'specVersion' | 'digest' | 'updatedMs'> {
  readonly origin: Deployment_Origin;
  readonly isChange: boolean;
}

interface StackState {
  readonly services: readonly Service[];
  readonly nowMs: number;
  /** Whether the given deployment has made all the updates. If not, they are grouped by their times. */
  readonly isSingleRequest?: boolean;
}

/**
 * Brings the history up to date with the services, and returns the newest deployment. An update joins the known
 * deployment if it follows it closely, and otherwise starts a new one.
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
    // Corrected data give a failed deployment another try. Data that arrive during a wait join its deployment.
    const isRetry =
      origin === NEW_DATA && old && (hasUnhandledFailure(old) || (service !== undefined && isWaiting(tx, service)));
    const isNew = old === undefined || (isChange && !isRetry);
    const { changedIn, changedBy } = isNew ? { changedIn: latest.number, changedBy: latest.origin } : old;
    const failure = old === undefined ? oldFailure(service, nowMs) : undefined;
    tracked.set(
      name,
      create(TrackedServiceSchema, { ...update, changedIn, changedBy, failure, crashes: old?.crashes ?? [] }),
    );
    if (!isWriting) entries.set(name, entryOf(old ?? update, service, changedIn === latest.number));
  }
  if (updates.length > 0 && !isWriting) latest = reopened(latest, [...entries.values()]);
  // A removed service stays tracked as long as the deployment that removed it still matters.
  const deploymentsInUse = new Set([
    latest.number,
    ...services.map((service) => tracked.get(nameOf(service))?.changedIn),
  ]);
  const kept = [...tracked.values()]
    .filter(({ changedIn }) => deploymentsInUse.has(changedIn))
    .map((one) => withHealth(tx, one, current.get(one.name), { latest, nowMs }));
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

/** A deployment without services, which takes over the status of the stack. */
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

/** The deployment as running again, because a change has joined it after its verdict. */
function reopened(latest: LatestDeployment, services: readonly DeployedService[]): LatestDeployment {
  const running = { state: Deployment_State.RUNNING, reason: '', endedAt: undefined, failedAt: undefined, revision: 0 };
  return { ...latest, ...running, urls: [], services: services.toSorted((a, b) => (a.name < b.name ? -1 : 1)) };
}

/** The entry for one service in a deployment that consists of single changes. */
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

/** The entry for a service in a deployment's record, before it is judged. */
export function deployedService(service: Service, change: DeployedService_Change): DeployedService {
  return create(DeployedServiceSchema, {
    ...versionOf(service),
    name: nameOf(service),
    change,
    digest: digestOf(service),
    isJob: isJob(service),
  });
}

/** The update that the service has had since it was last tracked, if any. */
export function updateOf(service: Service, old: TrackedService | undefined): Update | undefined {
  const version = versionOf(service);
  const updatedMs = msFromTimestamp(service.updateStatus?.startedAt ?? service.meta?.updatedAt);
  const isRolledBack = hasRolledItselfBack(service);
  if (old !== undefined) {
    const isSame = isSameVersion(old, version);
    // A service's own rollback is no update, but may be all that is left of one that no leader has noted.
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

/** Adds the service's current version, its failed update and its crashes to what is tracked of it. */
function withHealth(
  tx: ReadTransaction,
  tracked: TrackedService,
  service: Service | undefined,
  { latest, nowMs }: { readonly latest: Deployment; readonly nowMs: number },
): TrackedService {
  if (service === undefined) return tracked;
  const version = versionOf(service);
  const startedMs = failedUpdateMs(service) ?? failedDeploymentMs(tracked, latest);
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
 * When the newest deployment started, if it came as one request and this service made it fail. A failed URL counts
 * against every changed service.
 */
function failedDeploymentMs({ name, changedIn }: TrackedService, latest: Deployment): number | undefined {
  if (changedIn !== latest.number || latest.origin !== DEPLOY || latest.state !== Deployment_State.FAILED)
    return undefined;
  const isCause = latest.services.some((one) => one.name === name && one.state === DeployedService_State.FAILED);
  return isCause || failedUrls(latest.urls).length > 0 ? msFromTimestamp(latest.startedAt) : undefined;
}

type Crashes = TrackedService['crashes'];

/** The specs of the service that were seen crashing. One is forgotten once it has run for its recovery time. */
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
  const tracked = stackStatus.services.find(({ name }) => name === nameOf(service));
  return tracked?.crashes.some(({ digest }) => digest === taskDigest(service.spec?.task)) === true;
}

/** Whether an update of the service has failed, and nothing was decided about it yet. */
export function hasUnhandledFailure({ failure }: TrackedService): boolean {
  return failure?.isHandled === false;
}

/** Notes that the failures of these services need no decision any more. */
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

/** Whether both name the same service with the same version of its spec. */
export function isSameVersion(one: ServiceVersion, other: ServiceVersion | undefined): boolean {
  return one.serviceId === other?.serviceId && one.specVersion === other.specVersion;
}

const DIGESTS = new WeakMap<ServiceSpec, string>();

/** Identifies what users have asked of a service. What the swarm adds to its spec does not count. */
export function digestOf(service: Service): string {
  if (service.spec === undefined) return '';
  // Digests leave out the names of secrets and configs.
  const digest =
    DIGESTS.get(service.spec) ?? specDigest(asInRevision({ get: () => undefined }, service).spec as ServiceSpec);
  DIGESTS.set(service.spec, digest);
  return digest;
}
