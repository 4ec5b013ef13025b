import { SEVERITY_ORDER, type Finding } from './finding.js';

/** The most consequences that a cause names. */
const NAMED_MAX = 6;

export interface ShownFinding extends Finding {
  /** What else is wrong because of it, the worst first. */
  readonly consequences?: readonly string[];
}

/**
 * The list for people, in which a cause stands for its consequences: it names them, and is as severe as the worst. Of
 * many services that fail for one reason, the first stands for the others.
 * Programs get the whole list, because they look for the codes and ids of the consequences too.
 */
export function withoutConsequences(findings: readonly Finding[]): readonly ShownFinding[] {
  const ids = new Set(findings.map(({ id }) => id));
  const isConsequence = ({ causeId }: Finding): boolean => causeId !== undefined && ids.has(causeId);
  const byCause = Map.groupBy(findings.filter(isConsequence), ({ causeId }) => causeId);
  const causes = findings
    .filter((finding) => !isConsequence(finding))
    .map((cause) => standingFor(cause, byCause.get(cause.id) ?? []));
  const byReason = Map.groupBy(causes, reasonOf);
  return causes
    .flatMap((finding) => {
      const alike = byReason.get(reasonOf(finding)) ?? [];
      if (alike.length <= NAMED_MAX) return finding;
      return finding === alike[0] ? standingFor(finding, alike.slice(1)) : [];
    })
    .sort(worseFirst);
}

/** Equal for services that have the same problem for the same reason. What can be dismissed stays apart. */
function reasonOf({ id, serviceId, code, why, event, consequences }: ShownFinding): string {
  return serviceId === undefined || event !== undefined || consequences !== undefined ? id : `${code} ${why}`;
}

export function worseFirst(a: Finding, b: Finding): number {
  return SEVERITY_ORDER.indexOf(a.severity) - SEVERITY_ORDER.indexOf(b.severity);
}

function standingFor(cause: Finding, consequences: readonly Finding[]): ShownFinding {
  const sorted = consequences.toSorted(worseFirst);
  const [worst] = sorted;
  if (worst === undefined) return cause;
  const named = sorted.slice(0, NAMED_MAX).map(({ what }) => what);
  const more = sorted.length > NAMED_MAX ? [`and ${sorted.length - NAMED_MAX} more`] : [];
  const severity = worseFirst(worst, cause) < 0 ? worst.severity : cause.severity;
  return { ...cause, severity, consequences: [...named, ...more] };
}
