import { msFromTimestamp, stackOf, type Finding } from '../../../api/index.js';
import { argv, remedy, type Instant } from '../../../base/index.js';
import type { ReadTransaction } from '../../../store/index.js';
import { ALERTS_LABEL, wantsAlerts } from '../model/index.js';
import type { FindingsSnapshot } from './decide.js';
import { ledgerOf, mutedUntilMs, targetsOf } from './records.js';
import { hostOf, type Target } from './target.js';

export type IsPreview = (tx: ReadTransaction, stack: string | undefined) => boolean;

/** Selects the findings for one target. It is notified of the failures of other targets, but not of its own. */
export function snapshotOf(
  tx: ReadTransaction,
  target: Target,
  findings: readonly Finding[],
  at: Instant,
  isPreview: IsPreview,
): FindingsSnapshot {
  const problems = findings
    .map(asAlerted)
    .filter(({ id, severity }) => severity !== 'note' && id !== failureId(target));
  const isSevere = ({ severity }: Finding): boolean => severity === 'critical' || target.minSeverity !== 'critical';
  return {
    wanted: problems.filter((finding) => isSevere(finding) && !isExempt(tx, finding, isPreview)),
    currentIds: new Set(problems.flatMap(({ id, covers = [] }) => [id, ...covers])),
    isMuted: mutedUntilMs(tx, at.nowMs) !== undefined,
    at,
  };
}

/** A missing backup is only a note, so that the doctor's exit code stays 0. But nobody may learn of it by a loss. */
function asAlerted(finding: Finding): Finding {
  const lacksBackup = finding.code === 'database-without-backup' || finding.code === 'uploads-without-backup';
  return lacksBackup ? { ...finding, severity: 'warning' } : finding;
}

function isExempt(tx: ReadTransaction, { serviceId = '', stack }: Finding, isPreview: IsPreview): boolean {
  const spec = tx.get('service', serviceId)?.spec;
  return isPreview(tx, stack ?? stackOf(spec)) || wantsAlerts(spec?.annotations?.labels[ALERTS_LABEL]) === false;
}

export function deliveryFindings(tx: ReadTransaction): readonly Finding[] {
  return targetsOf(tx).flatMap((target): readonly Finding[] => {
    const { name } = target;
    const { lastError, failingSince } = ledgerOf(tx, target);
    if (lastError === '') return [];
    return [
      {
        id: failureId(target),
        severity: 'warning',
        code: 'alert-undelivered',
        subject: name,
        what: `alerts for ${name} do not reach ${hostOf(target)}`,
        why: lastError,
        ...remedy(
          'try again:',
          argv`swarmctl alert test ${name}`,
          'or correct the URL:',
          argv`swarmctl alert add ${name} --url-file FILE`,
        ),
        sinceMs: msFromTimestamp(failingSince),
      },
    ];
  });
}

export function leaderlessFinding(tx: ReadTransaction, nodeId: string, sinceMs: number): Finding {
  const name = tx.get('node', nodeId)?.description?.hostname ?? nodeId;
  return {
    id: `leaderless:${nodeId}`,
    severity: 'critical',
    code: 'no-leader',
    subject: name,
    what: `manager ${name} finds no leader`,
    why: 'too few managers run, or this one is cut off; without a leader tasks keep running, but none is replaced',
    ...remedy(`on ${name}:`, argv`swarmctl cluster doctor`),
    sinceMs,
  };
}

function failureId({ name }: Target): string {
  return `alert:${name}`;
}
