import {
  DeployedService_State,
  Deployment_Origin,
  Deployment_State,
  hasRolledItselfBack,
  isJob,
  joinReasons,
  msFromTimestamp,
  nameOf,
  serviceFindingId,
  stackOf,
  taskReason,
  type DeployedService,
  type Deployment,
  type Finding,
  type FindingCode,
  type Service,
} from '../../../api/index.js';
import { argv, listOf, remedy, type Remedy } from '../../../base/index.js';
import { failedWaitOf } from '../../../specs/waits.js';
import { lostPathRemedy } from '../../../specs/lost-paths.js';
import { by, type ReadTransaction } from '../../../store/index.js';
import { ALERTS_LABEL, wantsAlerts } from '../../alerts/model/index.js';
import { digestOf } from './history/stack-deployments.js';
import {
  allDeployments,
  isSingleRequest,
  deployedBy,
  revisionsOf,
  wayBackCommand,
  failedTaskOf,
} from '../../stacks/model/index.js';
import { restoresFailedVersion, wasRequested } from './way-back.js';

const { FAILED, HELD_BACK } = DeployedService_State;

/** The most service names that a finding lists, because each text of an alert is limited to 500 bytes. */
const NAMES_MAX = 4;

/** The store, and the findings that the rules for single services and stacks have already made. */
interface FindingsContext {
  readonly tx: ReadTransaction;
  readonly nowMs: number;
  /** The existing findings, by their id. */
  readonly findings: ReadonlyMap<string, Finding>;
  /** The services that lack tasks, by service id. `downSinceMs` is set if the service is down. */
  readonly shortages: ReadonlyMap<string, { readonly downSinceMs: number | undefined }>;
}

/** A service that made a deployment fail, and has not been fixed. */
interface Cause {
  readonly entry: DeployedService;
  readonly service: Service;
  /** The existing finding about this service, if any. */
  readonly own: Finding | undefined;
}

/**
 * Returns a finding for each stack whose deployment has failed. It replaces the findings about single services that the
 * failure has caused. It reuses the id of the failed service's finding, so that the user gets one continuous alert,
 * even if the service's alert began before the deployment ended or lasts beyond the next deployment.
 */
export function deploymentFindings(
  tx: ReadTransaction,
  found: readonly Finding[],
  shortages: FindingsContext['shortages'],
  nowMs: number,
): readonly Finding[] {
  const context = { tx, nowMs, shortages, findings: new Map(found.map((finding) => [finding.id, finding])) };
  return [...Map.groupBy(allDeployments(tx).filter(isSingleRequest), ({ stack }) => stack).values()].flatMap((all) => {
    const failed = all.findLast((one) => wasRequested(one) && one.state === Deployment_State.FAILED);
    const newest = all.at(-1);
    if (failed === undefined || newest === undefined) return [];
    if (failed === newest) return failureFinding(failed, context) ?? [];
    return newest.origin === Deployment_Origin.DEPLOY ? [] : undoneFindings(failed, newest, context);
  });
}

function failureFinding(deployment: Deployment, context: FindingsContext): Finding | undefined {
  const { tx, findings } = context;
  if (!deployment.services.some(({ state }) => state === FAILED || state === HELD_BACK))
    return partlyAppliedFinding(deployment);
  const [first, ...others] = causesOf(deployment, context);
  if (first === undefined) return undefined;
  const isAlerting = wantsAlert(first.service);
  const held = [...findings.values()].filter(
    (finding) =>
      onlyWaits(tx, finding, [first, ...others]) &&
      (isAlerting || !wantsAlert(tx.get('service', finding.serviceId ?? ''))),
  );
  const stuck = stackFinding(deployment, 'stack-cannot-go-back', context);
  const covered = [...others.flatMap(({ own }) => own ?? []), ...held, ...(stuck ? [stuck] : [])];
  const parts = [first.own, ...covered];
  const event = parts.every((part) => part?.event !== undefined) ? first.own?.event : undefined;
  return {
    ...describeFailure(deployment, { first, others, held }, context),
    severity: parts.some((part) => part?.severity === 'critical') ? 'critical' : 'warning',
    covers: covered.map(({ id }) => id),
    ...(event !== undefined && { event }),
  };
}

function stackFinding({ stack }: Deployment, code: FindingCode, { findings }: FindingsContext): Finding | undefined {
  return [...findings.values()].find((finding) => finding.code === code && finding.stack === stack);
}

/**
 * The services that made the deployment fail and are not fixed yet. Services with alerts turned off come last, because
 * the first service decides whether the finding sends an alert.
 */
function causesOf(deployment: Deployment, { tx, findings, shortages }: FindingsContext): readonly Cause[] {
  const { stack, revision, services } = deployment;
  const blamed = services.some(({ state }) => state === FAILED) ? FAILED : HELD_BACK;
  // If this revision or a later one has become good, the deployment is not to blame for what goes wrong afterwards.
  const hasRecovered =
    revision > 0 && revisionsOf(tx, stack).some(({ number, state }) => number >= revision && state === 'good');
  const causes = services.flatMap((entry) => {
    const service = entry.state === blamed ? tx.get('service', entry.serviceId) : undefined;
    if (service === undefined) return [];
    const own = findings.get(serviceFindingId(entry.name));
    const isRolledBack = own?.code === 'update-rolled-back' && hasRolledItselfBack(service);
    const isStillBroken = digestOf(service) === entry.digest && (isJob(service) || !hasRecovered);
    return isRolledBack || (isStillBroken && (own !== undefined || shortages.has(service.id)))
      ? [{ entry, service, own }]
      : [];
  });
  return causes.sort((a, b) => Number(wantsAlert(b.service)) - Number(wantsAlert(a.service)));
}

/** Whether the finding says only that a service waits for one of the causes. */
function onlyWaits(tx: ReadTransaction, finding: Finding, causes: readonly Cause[]): boolean {
  const { code, serviceId = '', follows = [] } = finding;
  if (causes.some(({ own }) => own === finding)) return false;
  if (!causes.some(({ entry }) => follows.includes(serviceFindingId(entry.name)))) return false;
  const service = tx.get('service', serviceId);
  if (code === 'update-rolled-back') return service !== undefined && failedWaitOf(service) !== undefined;
  return code === 'order-failed' || code === 'order-waits';
}

interface FailureDetails {
  readonly first: Cause;
  readonly others: readonly Cause[];
  /** The findings about services that only wait for a failed service. */
  readonly held: readonly Finding[];
}

/**
 * Builds the texts of the finding. It avoids the `reason` fields of the deployment's record, because they may contain
 * the values of variables. The error is taken in masked form from the service's finding, a task or `maskedReason`.
 */
function describeFailure(
  deployment: Deployment,
  details: FailureDetails,
  { tx, shortages, nowMs }: FindingsContext,
): Omit<Finding, 'severity'> {
  const { stack } = deployment;
  const { first, others, held } = details;
  const refusal = deployment.stackStatus?.services.find(({ failure }) => failure?.refusal)?.failure?.refusal;
  const { entry, service, own } = first;
  const task = tx.get('task', own?.taskId ?? '') ?? failedTaskOf(entry, tx.find('task', by.service(entry.serviceId)));
  const down = [...shortages].flatMap(([id, { downSinceMs }]) => {
    const short = downSinceMs === undefined ? undefined : tx.get('service', id);
    return short !== undefined && stackOf(short.spec) === stack ? [nameOf(short)] : [];
  });
  const failed = `${entry.isJob ? 'job ' : ''}${entry.name} failed in the deployment of ${stack}`;
  const inspect = task === undefined ? argv`swarmctl stack follow ${stack}` : argv`swarmctl service logs ${entry.name}`;
  const also = others.map((other) => other.entry.name);
  const waiting = held.map(({ subject }) => subject);
  const error = own?.why ?? ((task && taskReason(task)) || entry.maskedReason || 'its tasks do not run');
  const back = rollbackAdvice(tx, deployment, [first, ...others], nowMs);
  const correction = remedy('see', inspect, 'then correct it and deploy again', back);
  // Other services may have failed for a reason that a rollback does remove.
  const ofPath = lostPathRemedy(service, error);
  const fix = ofPath === undefined ? correction : remedy(ofPath, also.length > 0 && correction);
  const why = [
    error,
    also.length > 0 && `${listOf(also, NAMES_MAX)} failed too`,
    waiting.length > 0 && `${listWithVerb(waiting)} held back`,
    down.length === 0 && 'no service is down',
    whoDeployed(deployment),
    refusal !== undefined && `the stack cannot roll back automatically: ${refusal}`,
  ];
  const isOnlyDown = down.length === 1 && down[0] === entry.name;
  return {
    id: serviceFindingId(entry.name),
    code: 'deployment-failed',
    subject: entry.name,
    what: down.length === 0 ? failed : `${failed}, and ${isOnlyDown ? 'is' : listWithVerb(down)} down`,
    why: joinReasons(...why),
    ...fix,
    sinceMs: Math.min(own?.sinceMs ?? Infinity, msFromTimestamp(deployment.failedAt ?? deployment.endedAt)),
    serviceId: service.id,
    stack,
    ...(task && { taskId: task.id }),
    ...(own?.follows && { follows: own.follows }),
  };
}

function partlyAppliedFinding(deployment: Deployment): Finding {
  const { stack, number, endedAt } = deployment;
  return {
    id: `deployment:${stack}`,
    severity: 'warning',
    code: 'deployment-failed',
    subject: stack,
    what: `the deployment of ${stack} was only partly applied`,
    why: `the swarm has changed since its check; ${whoDeployed(deployment)}`,
    ...remedy('see', argv`swarmctl stack follow ${stack}`, 'and deploy again'),
    sinceMs: msFromTimestamp(endedAt),
    stack,
    event: `${number} ${msFromTimestamp(endedAt)}`,
  };
}

/**
 * The findings about a failed deployment that has been rolled back. The finding about a failed job is lowered to a
 * note: jobs are not rolled back, so it still shows its failure. The finding about the rollback also names who
 * deployed.
 */
function undoneFindings(failed: Deployment, rollback: Deployment, context: FindingsContext): readonly Finding[] {
  const notes = failed.services.flatMap(({ name, serviceId, state, specVersion }): Finding | [] => {
    const own = context.findings.get(serviceFindingId(name));
    const isSameRun = (context.tx.get('service', serviceId)?.specVersion?.index ?? 0n) === specVersion;
    if (state !== FAILED || own?.code !== 'job-failed' || !isSameRun) return [];
    return { ...own, severity: 'note', why: joinReasons(own.why, 'its deployment has been rolled back') };
  });
  const back = rollback.number === failed.number + 1 ? stackFinding(failed, 'stack-went-back', context) : undefined;
  return back === undefined ? notes : [...notes, { ...back, why: joinReasons(back.why, whoDeployed(failed)) }];
}

function whoDeployed(deployment: Deployment): string {
  const who = deployedBy(deployment) || 'somebody';
  const commit = deployment.order?.commit;
  if (deployment.origin === Deployment_Origin.ROLLBACK) return `it is a rollback by ${who}`;
  return `${who} deployed ${commit ? `commit ${commit}` : 'it'}`;
}

function rollbackAdvice(
  tx: ReadTransaction,
  deployment: Deployment,
  causes: readonly Cause[],
  nowMs: number,
): Remedy | false {
  const target = revisionsOf(tx, deployment.stack).find(({ number }) => number === deployment.wayBack);
  if (target === undefined || causes.some(({ service }) => restoresFailedVersion(tx, target, service, nowMs)))
    return false;
  return remedy('or go back:', wayBackCommand(deployment));
}

function wantsAlert(service: Service | undefined): boolean {
  return wantsAlerts(service?.spec?.annotations?.labels[ALERTS_LABEL]) !== false;
}

function listWithVerb(names: readonly string[]): string {
  return `${listOf(names, NAMES_MAX)} ${names.length === 1 ? 'is' : 'are'}`;
}
