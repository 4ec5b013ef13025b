import { stackOf, type Finding } from '../../../../api/index.js';
import { argv, remedy } from '../../../../base/index.js';
import { by, type ReadTransaction } from '../../../../store/index.js';
import { failedUpdateMs } from '../../model/index.js';
import { recordIn, STACK_RECORD_KIND, type Member, type StackRecord } from './stack-record.js';
import { REVISIONS_BYTES_MAX } from './stack-revision.js';

type Problem = Omit<Finding, 'id' | 'severity' | 'subject'>;

/** At most one finding for each stack with revisions. */
export function stackFindings(tx: ReadTransaction, nowMs: number): readonly Finding[] {
  return tx.find('resource', by.resourceKind(STACK_RECORD_KIND)).flatMap((resource) => {
    const stack = stackOf(resource) ?? '';
    const record = recordIn(resource);
    const [stuck] = record.members.flatMap((member) => cannotGoBack(tx, stack, member) ?? []);
    const problem = stuck ?? wentBack(stack, record) ?? tooLarge(stack, record);
    if (problem === undefined) return [];
    const sinceMs = Math.min(problem.sinceMs, nowMs);
    return [{ ...problem, id: `stack:${stack}`, severity: 'warning', subject: stack, stack, sinceMs }];
  });
}

function cannotGoBack(tx: ReadTransaction, stack: string, { name, failure }: Member): Problem | undefined {
  if (failure?.refusal === undefined) return undefined;
  const [service] = tx.find('service', by.name(name));
  if (service === undefined || failedUpdateMs(service) !== failure.startedMs) return undefined;
  return {
    code: 'stack-cannot-go-back',
    what: `the update of ${name} failed, and stack ${stack} cannot go back`,
    why: failure.refusal,
    ...remedy(`correct ${name} and deploy again, or choose a revision from:`, argv`swarmctl stack history ${stack}`),
    sinceMs: failure.startedMs,
    serviceId: service.id,
  };
}

function wentBack(stack: string, { wentBack: back }: StackRecord): Problem | undefined {
  if (back === undefined) return undefined;
  return {
    code: 'stack-went-back',
    what: `a deployment of stack ${stack} was taken back to revision ${back.revision}`,
    why: back.why,
    ...remedy('correct it and deploy again', 'see what was undone:', argv`swarmctl stack history ${stack}`),
    sinceMs: back.atMs,
    event: String(back.atMs),
  };
}

function tooLarge(stack: string, { tooLargeSinceMs }: StackRecord): Problem | undefined {
  if (tooLargeSinceMs === undefined) return undefined;
  return {
    code: 'stack-too-large',
    what: `stack ${stack} gets no new revisions`,
    why: `its compressed services need more than ${REVISIONS_BYTES_MAX / 2 ** 10} KiB`,
    ...remedy('move large values into configs, split the stack, or remove its labels com.swarmkit.stack.*'),
    sinceMs: tooLargeSinceMs,
  };
}
