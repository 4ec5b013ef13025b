import type { Finding, StackStatus, TrackedService, WentBack } from '../../../../api/index.js';
import { argv, remedy } from '../../../../base/index.js';
import { by, type ReadTransaction } from '../../../../store/index.js';
import { allDeployments, deploymentsOf, failedUpdateMs } from '../../../stacks/model/index.js';
import { latestIn, standingRollback } from './deployment-records.js';
import { REVISIONS_BYTES_MAX } from './stack-revision.js';

type StackFinding = Omit<Finding, 'id' | 'severity' | 'subject'>;

/**
 * The findings about stacks that have a history. A stack gets at most one, the first that applies: it cannot roll back,
 * it was rolled back automatically, or it is too large for revisions.
 */
export function stackFindings(tx: ReadTransaction, nowMs: number): readonly Finding[] {
  return [...new Set(allDeployments(tx).map(({ stack }) => stack))].flatMap((stack) => {
    const history = deploymentsOf(tx, stack);
    const { stackStatus } = latestIn(history, stack);
    const [stuck] = stackStatus.services.flatMap((tracked) => refusedRollbackFinding(tx, stack, tracked) ?? []);
    const problem = stuck ?? wentBack(stack, standingRollback(history)) ?? tooLargeFinding(stack, stackStatus);
    if (problem === undefined) return [];
    const sinceMs = Math.min(problem.sinceMs, nowMs);
    return [{ ...problem, id: `stack:${stack}`, severity: 'warning', subject: stack, stack, sinceMs }];
  });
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
