import {
  joinReasons,
  Release_Step,
  Release_Symptom,
  type Deployment,
  type Finding,
  type StackStatus,
  type TrackedService,
  type WentBack,
} from '../../../../api/index.js';
import { argv, remedy } from '../../../../base/index.js';
import { by, type ReadTransaction } from '../../../../store/index.js';
import {
  allDeployments,
  countsText,
  deploymentsOf,
  failedUpdateMs,
  firstOfWatch,
  hasReleaseFailed,
  releasedServices,
  releaseFailureText,
  releaseOfVersion,
  releasingDeployment,
  wayBackCommand,
} from '../../../stacks/model/index.js';
import { latestIn, standingRollback } from './deployment-records.js';
import { REVISIONS_BYTES_MAX } from './stack-revision.js';

type StackFinding = Omit<Finding, 'id' | 'severity' | 'subject'>;

/**
 * The findings about stacks that have a history. A stack gets at most one, the first that applies: a failed release stays, it cannot roll back,
 * it was rolled back automatically, or it is too large for revisions.
 */
export function stackFindings(tx: ReadTransaction, nowMs: number): readonly Finding[] {
  return [...new Set(allDeployments(tx).map(({ stack }) => stack))].flatMap((stack) => {
    const history = deploymentsOf(tx, stack);
    const { stackStatus } = latestIn(history, stack);
    const [stuck] = stackStatus.services.flatMap((tracked) => refusedRollbackFinding(tx, stack, tracked) ?? []);
    const problem =
      failedReleaseFinding(tx, history, stackStatus) ??
      stuck ??
      wentBack(stack, standingRollback(history)) ??
      tooLargeFinding(stack, stackStatus);
    const doubted = doubtedReleaseFindings(history);
    if (problem === undefined) return doubted;
    const sinceMs = Math.min(problem.sinceMs, nowMs);
    return [{ ...problem, id: `stack:${stack}`, severity: 'warning', subject: stack, stack, sinceMs }, ...doubted];
  });
}

/** The releases whose requests have got worse, and that cannot be compared with the old version. */
function doubtedReleaseFindings(history: readonly Deployment[]): readonly Finding[] {
  const releasing = releasingDeployment(history);
  if (releasing === undefined) return [];
  return releasedServices(releasing)
    .filter(({ release }) => release.step === Release_Step.WATCH && release.unjudged !== Release_Symptom.NO_SYMPTOM)
    .map((entry) => ({ ...entry, deployment: firstOfWatch(history, releasing, entry.release) }))
    .map((entry) => ({ ...entry, back: wayBackCommand(entry.deployment) }))
    .map(({ name, serviceId, release, deployment, back }) => ({
      id: `release:${name}`,
      severity: 'warning',
      code: 'release-doubted',
      subject: name,
      what: `${name} answers worse than before revision ${deployment.revision} of stack ${deployment.stack}`,
      why: `${countsText(release, release.unjudged)}; the swarm cannot tell whether the old version would do better`,
      ...remedy('read its log:', argv`swarmctl service logs ${name}`, back && remedy('to go back:', back)),
      sinceMs: release.unjudgedSinceMs,
      serviceId,
      stack: deployment.stack,
    }));
}

/** A release that has failed and is not rolled back, because that is unsafe or the stack's file says so. */
function failedReleaseFinding(
  tx: ReadTransaction,
  history: readonly Deployment[],
  status: StackStatus,
): StackFinding | undefined {
  const deployment = releasingDeployment(history);
  for (const { name, serviceId } of releasedServices(deployment).filter(hasReleaseFailed)) {
    const service = tx.get('service', serviceId);
    const release = service && releaseOfVersion(deployment, service);
    const failure = status.services.find((one) => one.name === name)?.failure;
    if (deployment === undefined || release === undefined || failure?.isHandled !== true) continue;
    const back = wayBackCommand(firstOfWatch(history, deployment, release));
    return {
      code: 'stack-cannot-go-back',
      what: `the new version of ${name} has failed, and stack ${deployment.stack} is not rolled back`,
      why: joinReasons(releaseFailureText(release), failure.refusal),
      ...remedy(
        `correct ${name} and deploy again`,
        back && remedy('or go back:', back),
        'to keep this version anyway:',
        argv`swarmctl service update ${name} --force`,
      ),
      sinceMs: release.failedMs,
      serviceId,
    };
  }
  return undefined;
}

function refusedRollbackFinding(
  tx: ReadTransaction,
  stack: string,
  { name, failure }: TrackedService,
): StackFinding | undefined {
  if (!failure?.refusal) return undefined;
  const [service] = tx.find('service', by.name(name));
  if (service === undefined || failedUpdateMs(service) !== failure.startedMs) return undefined;
  return {
    code: 'stack-cannot-go-back',
    what: `the update of ${name} failed, and stack ${stack} cannot roll back`,
    why: failure.refusal,
    ...remedy(`correct ${name} and deploy again, or choose a revision from:`, argv`swarmctl stack history ${stack}`),
    sinceMs: failure.startedMs,
    serviceId: service.id,
  };
}

function wentBack(stack: string, back: WentBack | undefined): StackFinding | undefined {
  if (back === undefined) return undefined;
  return {
    code: 'stack-went-back',
    what: `a deployment of stack ${stack} was rolled back to revision ${back.revision}`,
    why: back.why,
    ...remedy('correct it and deploy again', 'see what was undone:', argv`swarmctl stack history ${stack}`),
    sinceMs: back.atMs,
    event: String(back.atMs),
  };
}

function tooLargeFinding(stack: string, { tooLargeSinceMs }: StackStatus): StackFinding | undefined {
  if (tooLargeSinceMs === 0) return undefined;
  return {
    code: 'stack-too-large',
    what: `stack ${stack} gets no new revisions`,
    why: `its compressed services need more than ${REVISIONS_BYTES_MAX / 2 ** 10} KiB`,
    ...remedy('move large values into configs, split the stack, or remove its labels com.swarmkit.stack.*'),
    sinceMs: tooLargeSinceMs,
  };
}
