import { stackOf, worseFirst, type Finding } from '../../../api/index.js';
import type { ReadTransaction } from '../../../store/index.js';
import type { Diagnosis } from '../../operator/manager/index.js';
import { isPreview } from '../../previews/model/records.js';

/** Codes that are a later stage of another problem, and so keep its id. */
const STAGE_OF: Readonly<Record<string, string>> = {
  'quorum-lost': 'no-leader',
  'certificate-expired': 'certificate-expires',
  'root-expired': 'root-expires',
};

/** Gives the results of an examination their ids. Those without a start time begin now. */
export function identified(diagnoses: readonly Diagnosis[], nowMs: number): readonly Finding[] {
  const counts = new Map<string, number>();
  return diagnoses.map(({ detail, ...diagnosis }) => {
    const { code, subject, nodeId } = diagnosis;
    const about = nodeId ?? subject.replace(/ \((.*)\)$/, '@$1');
    const id = [STAGE_OF[code] ?? code, about, detail ?? ''].filter((part) => part !== '').join(':');
    const count = (counts.get(id) ?? 0) + 1;
    counts.set(id, count);
    return { id: count === 1 ? id : `${id}:${count}`, sinceMs: nowMs, ...diagnosis };
  });
}

/** Adds findings. Each replaces the earlier one with its id, and those that it covers. */
export function superseded(earlier: readonly Finding[], later: readonly Finding[]): readonly Finding[] {
  if (later.length === 0) return earlier;
  const covered = new Set(later.flatMap(({ covers = [] }) => covers));
  const all = [...earlier.filter(({ id }) => !covered.has(id)), ...later];
  return [...new Map(all.map((finding) => [finding.id, finding])).values()];
}

/**
 * The worst first, then the oldest, but no consequence before its cause. A finding that continues keeps its start time.
 */
export function listed(found: readonly Finding[], before: readonly Finding[]): readonly Finding[] {
  const known = new Map(before.map((finding) => [problemKey(finding), finding.sinceMs]));
  const ids = new Set(found.map(({ id }) => id));
  const all = found.map(({ causeId, ...finding }) => ({
    ...finding,
    // A manager stops answering some seconds before its node counts as down.
    ...(causeId !== undefined && ids.has(causeId) && { causeId }),
    sinceMs: known.get(problemKey(finding)) ?? Math.floor(finding.sinceMs),
  }));
  const starts = new Map(all.map(({ id, sinceMs }) => [id, sinceMs]));
  const placeOf = ({ sinceMs, follows = [] }: Finding): number =>
    follows.reduce((ms, id) => Math.max(ms, starts.get(id) ?? ms), sinceMs);
  const depthOf = ({ follows = [] }: Finding): number => follows.length;
  return all.sort((a, b) => worseFirst(a, b) || placeOf(a) - placeOf(b) || depthOf(a) - depthOf(b));
}

/** A service's problems share one id, but each has its own start: an outage is not as old as an earlier failed update. */
function problemKey({ id, code, serviceId }: Finding): string {
  return serviceId === undefined ? id : `${id} ${code}`;
}

/** Previews are expected to break. So their findings are never critical, and follow the others of their severity. */
export function withPreviewsLast(tx: ReadTransaction, list: readonly Finding[]): readonly Finding[] {
  const { ofPreviews = [], others = [] } = Object.groupBy(list, ({ stack, serviceId = '' }) =>
    isPreview(tx, stack ?? stackOf(tx.get('service', serviceId)?.spec)) ? 'ofPreviews' : 'others',
  );
  const lowered = ofPreviews.map(
    (one): Finding => (one.severity === 'critical' ? { ...one, severity: 'warning' } : one),
  );
  return listedWith(others, lowered);
}

/** Adds findings to a manager's list. The list keeps its order, because only the manager knows the causes of each. */
export function listedWith(list: readonly Finding[], more: readonly Finding[]): readonly Finding[] {
  return [...list, ...more].sort(worseFirst);
}
