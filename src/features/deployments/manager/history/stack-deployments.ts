import {
  DeployedService_State,
  Deployment_Origin,
  Deployment_State,
  hasRolledItselfBack,
  msFromTimestamp,
  nameOf,
  type Deployment,
  type Service,
  type ServiceSpec,
} from '../../../../api/index.js';
import type { ReadTransaction } from '../../../../store/index.js';
import {
  deploymentsOf,
  failedUpdateMs,
  QUIET_MS,
  recoveryMs,
  runningMs,
  specDigest,
  taskDigest,
} from '../../model/index.js';
import { automaticChange } from '../../../automation/model/index.js';
import { isWaiting } from './stack-order.js';
import type { Failure, Member, Series, StackRecord } from './stack-record.js';
import { asRemembered } from './stack-revision.js';

/** Crashing specs to remember for each service: as many as a stack keeps revisions by default. */
const CRASHES_MAX = 10;

/** A failure that is this much older than the record was dealt with, or accepted, under an earlier release. */
const OLD_FAILURE_MS = 120_000;

/** An update, creation or removal of a service that the record lacks. */
interface Update extends Pick<Member, 'name' | 'version' | 'digest' | 'updatedMs'> {
  readonly by: Series['by'];
  readonly isChange: boolean;
}

interface Sight {
  readonly stack: string;
  readonly services: readonly Service[];
  readonly nowMs: number;
  /** The deployment that has made all the updates. Without it, they are grouped by their times. */
  readonly whole?: Series;
}

/** The record with all that has happened to the services since it was written. */
export function followed(
  tx: ReadTransaction,
  record: StackRecord,
  { stack, services, nowMs, whole }: Sight,
): StackRecord {
  const deployments = deploymentsOf(tx, stack);
  const present = new Map(services.map((service) => [nameOf(service), service]));
  const members = new Map(record.members.map((member) => [member.name, member]));
  const updates = [
    ...services.flatMap((service) => updateOf(service, members.get(nameOf(service))) ?? []),
    ...record.members
      .filter(({ name, version }) => version !== '' && !present.has(name))
      .map(({ name }) => removal(name, nowMs)),
  ];
  let { last, lastMs, wentBack } = record;
  for (const { by, isChange, ...seen } of updates.sort((a, b) => a.updatedMs - b.updatedMs)) {
    const old = members.get(seen.name);
    const goesOn =
      whole === undefined && by === last.by && isSoon(lastMs, seen.updatedMs) && old?.updatedIn !== last.number;
    // An earlier release may have removed this record, and has left those of the deployments.
    if (!goesOn) last = whole ?? { number: Math.max(last.number, deployments.at(-1)?.number ?? 0) + 1, by };
    lastMs = seen.updatedMs;
    if (by === 'person' || (by === 'data' && wentBack?.isData === true)) wentBack = undefined;
    // Corrected data give a failed deployment another try. Data that arrive during a wait join its deployment.
    const service = present.get(seen.name);
    const isRetry =
      by === 'data' && (old?.failure?.isHandled === false || (service !== undefined && isWaiting(tx, service)));
    const changedIn = old !== undefined && (!isChange || isRetry) ? old.changedIn : last;
    const failure = old === undefined ? oldFailure(service, nowMs) : undefined;
    members.set(seen.name, { ...seen, failure, updatedIn: last.number, changedIn, crashes: old?.crashes ?? [] });
  }
  // No later update joins a whole deployment.
  if (whole !== undefined) [last, lastMs, wentBack] = [whole, 0, undefined];
  const inUse = new Set([last.number, ...services.map((service) => members.get(nameOf(service))?.changedIn.number)]);
  const kept = [...members.values()].filter(({ changedIn }) => inUse.has(changedIn.number));
  return {
    ...record,
    last,
    lastMs,
    wentBack,
    members: kept.map((member) => withHealth(tx, member, present.get(member.name), { deployments, nowMs })),
  };
}

function updateOf(service: Service, old: Member | undefined): Update | undefined {
  const version = versionOf(service);
  const updatedMs = msFromTimestamp(service.updateStatus?.startedAt ?? service.meta?.updatedAt);
  const isBack = hasRolledItselfBack(service);
  if (old !== undefined) {
    // A service's own rollback is no update, but may be all that is left of one that no leader has noted.
    const isNoted = isBack
      ? old.failure?.startedMs === updatedMs || (old.version !== version && isSoon(old.updatedMs, updatedMs))
      : old.version === version;
    if (isNoted) return undefined;
  }
  const digest = digestOf(service);
  const isChange = isBack || digest !== old?.digest;
  const by = authorOf(service);
  return isChange || by === 'person' ? { name: nameOf(service), version, digest, updatedMs, by, isChange } : undefined;
}

function removal(name: string, nowMs: number): Update {
  return { name, version: '', digest: '', updatedMs: nowMs, by: 'person', isChange: true };
}

function authorOf(service: Service): Series['by'] {
  const kind = automaticChange(service)?.kind;
  if (kind === undefined) return 'person';
  return kind === 'data' ? 'data' : 'rollback';
}

function withHealth(
  tx: ReadTransaction,
  member: Member,
  service: Service | undefined,
  { deployments, nowMs }: { readonly deployments: readonly Deployment[]; readonly nowMs: number },
): Member {
  if (service === undefined) return member;
  const version = versionOf(service);
  return {
    ...member,
    version,
    digest: version === member.version ? member.digest : digestOf(service),
    failure: failureOf(failedUpdateMs(service) ?? failedDeploymentMs(member, deployments), member.failure),
    crashes: crashesOf(tx, service, member.crashes, nowMs),
  };
}

function oldFailure(service: Service | undefined, nowMs: number): Failure | undefined {
  const startedMs = service && failedUpdateMs(service);
  return startedMs === undefined || nowMs - startedMs < OLD_FAILURE_MS ? undefined : { startedMs, isHandled: true };
}

/** The start of the whole deployment that changed the service last, if the service failed in it. */
function failedDeploymentMs({ name, changedIn }: Member, deployments: readonly Deployment[]): number | undefined {
  const deployment = deployments.find(({ number }) => number === changedIn.number);
  if (deployment?.origin !== Deployment_Origin.DEPLOY || deployment.state !== Deployment_State.FAILED) return undefined;
  const isCause = deployment.services.some((one) => one.name === name && one.state === DeployedService_State.FAILED);
  return isCause && deployment === deployments.at(-1) ? msFromTimestamp(deployment.startedAt) : undefined;
}

function failureOf(startedMs: number | undefined, known: Failure | undefined): Failure | undefined {
  if (startedMs === undefined) return undefined;
  return known?.startedMs === startedMs ? known : { startedMs, isHandled: false };
}

function crashesOf(tx: ReadTransaction, service: Service, known: Member['crashes'], nowMs: number): Member['crashes'] {
  const digest = taskDigest(service.spec?.task);
  const crash = known.find((each) => each.digest === digest);
  const neededMs = recoveryMs(tx, service, nowMs);
  if (crash === undefined) {
    return neededMs === undefined ? known : [...known, { digest, recoveryMs: neededMs }].slice(-CRASHES_MAX);
  }
  const hasRecovered = neededMs === undefined && runningMs(tx, service, nowMs) >= crash.recoveryMs;
  return hasRecovered ? known.filter((each) => each !== crash) : known;
}

/** Whether this spec of a service was last seen crashing. */
export function isCrashing({ members }: StackRecord, service: Service): boolean {
  const member = members.find(({ name }) => name === nameOf(service));
  return member?.crashes.some(({ digest }) => digest === taskDigest(service.spec?.task)) === true;
}

function isSoon(earlierMs: number, laterMs: number): boolean {
  return Math.abs(laterMs - earlierMs) < QUIET_MS.deployment;
}

function versionOf({ id, specVersion }: Service): string {
  return `${id} ${specVersion?.index ?? 0n}`;
}

const DIGESTS = new WeakMap<ServiceSpec, string>();

/** Identifies what users have asked of a service. What the swarm adds to its spec does not count. */
export function digestOf(service: Service): string {
  if (service.spec === undefined) return '';
  // Digests leave out the names of secrets and configs.
  const digest =
    DIGESTS.get(service.spec) ?? specDigest(asRemembered({ get: () => undefined }, service).spec as ServiceSpec);
  DIGESTS.set(service.spec, digest);
  return digest;
}
