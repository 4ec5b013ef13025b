import { createdMs, type Control, type Finding } from '../../../api/index.js';
import { Code, isSwarmError, refusal, SwarmError } from '../../../base/index.js';
import type { CallOptions, RpcClient } from '../../../rpc/index.js';
import { by, type ReadTransaction } from '../../../store/index.js';

/** Kind of the resources that say which event was dismissed. Only their names matter. */
const KIND = 'com.swarmkit.dismissal';

/** Above this number, the oldest dismissals go. */
const KEPT_MAX = 500;

/** Number of ids that a refusal suggests. */
const SUGGESTED_MAX = 10;

export function isDismissed(tx: ReadTransaction, finding: Finding): boolean {
  return finding.event !== undefined && tx.find('resource', by.name(resourceName(finding))).length > 0;
}

/** Takes a finding off the list until its event happens again. Any leader can store that, also a stock one. */
export async function dismiss(
  control: RpcClient<typeof Control>,
  findings: readonly Finding[],
  id: string,
  call: CallOptions,
): Promise<void> {
  const name = resourceName(dismissible(findings, id));
  const description = 'Findings that somebody has dismissed';
  await control.createExtension({ annotations: { name: KIND }, description }, call).catch(unless(Code.ALREADY_EXISTS));
  await control.createResource({ kind: KIND, annotations: { name } }, call).catch(unless(Code.ALREADY_EXISTS));
  const { resources } = await control.listResources({ filters: { kind: KIND } }, call);
  const outdated = resources
    .filter(({ annotations }) => annotations?.name !== name)
    .toSorted((a, b) => createdMs(b) - createdMs(a))
    .filter(({ annotations }, at) => at >= KEPT_MAX || annotations?.name.startsWith(`${KIND}/${id}/`));
  for (const { id: resourceId } of outdated) {
    await control.removeResource({ resourceId }, call).catch(unless(Code.NOT_FOUND));
  }
}

function dismissible(findings: readonly Finding[], id: string): Finding {
  const finding = findings.find((each) => each.id === id);
  if (finding === undefined) {
    const ids = findings.flatMap((each) => (each.event === undefined ? [] : [each.id])).slice(0, SUGGESTED_MAX);
    const hint = ids.length === 0 ? 'none can be dismissed at the moment' : `you can dismiss ${ids.join(', ')}`;
    throw new SwarmError(Code.NOT_FOUND, `there is no finding ${JSON.stringify(id)}: ${hint}`);
  }
  if (finding.event !== undefined) return finding;
  const text = `finding ${id} cannot be dismissed while ${finding.what}: ${finding.action}`;
  throw refusal(text);
}

function resourceName({ id, event }: Finding): string {
  return `${KIND}/${id}/${event}`;
}

function unless(code: Code): (error: unknown) => void {
  return (error) => {
    if (!isSwarmError(error, code)) throw error;
  };
}
