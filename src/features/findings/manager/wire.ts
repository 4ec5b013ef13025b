import {
  create,
  ListFindingsResponseSchema,
  msFromTimestamp,
  reportedRemedy,
  stepsOf,
  timestampFromMs,
  type Finding,
  type FindingCode,
  type ListedFinding,
  type ListFindingsResponse,
  type Operator,
} from '../../../api/index.js';
import { remedy } from '../../../base/index.js';
import type { CallOptions, RpcClient } from '../../../rpc/index.js';
import { unlessUnknown } from '../../leader-abilities.js';

/** Maximum number of findings in an answer. */
const LISTED_MAX = 1_000;

/** The worst findings, and one that counts the rest. */
function shortened(findings: readonly Finding[]): readonly Finding[] {
  const next = findings[LISTED_MAX];
  if (next === undefined) return findings;
  const more: Finding = {
    id: 'more-findings',
    severity: next.severity,
    code: 'more-findings',
    subject: '',
    what: `there are ${findings.length} findings in all`,
    why: `only ${LISTED_MAX} of them are listed`,
    ...remedy('fix those first'),
    sinceMs: next.sinceMs,
  };
  return [...findings.slice(0, LISTED_MAX), more];
}

export function findingsResponse(findings: readonly Finding[]): ListFindingsResponse {
  return create(ListFindingsResponseSchema, {
    findings: shortened(findings).map(({ sinceMs, steps, follows: _follows, covers: _covers, ...texts }) => ({
      ...texts,
      steps: reportedRemedy({ ...texts, steps }).steps,
      since: timestampFromMs(sinceMs),
    })),
  });
}

/** A manager's list. Undefined if it keeps none: it is a stock manager. */
export async function readFindings(
  operator: RpcClient<typeof Operator>,
  call: CallOptions,
  fresh = false,
): Promise<readonly Finding[] | undefined> {
  return (await operator.listFindings({ fresh }, call).catch(unlessUnknown))?.findings.map(findingFrom);
}

export function findingFrom(listed: ListedFinding): Finding {
  const { id, severity, code, subject, what, why, action, since, nodeId, serviceId, taskId, stack, event } = listed;
  const optional = Object.entries({ nodeId, serviceId, taskId, stack, event, causeId: listed.causeId }).filter(
    ([, text]) => text !== '',
  );
  return {
    id,
    severity: severity === 'critical' || severity === 'note' ? severity : 'warning',
    code: code as FindingCode,
    subject,
    what,
    why,
    action,
    steps: stepsOf({ remedy: action, steps: listed.steps }),
    sinceMs: msFromTimestamp(since),
    ...Object.fromEntries(optional),
  };
}
