import { nodeName, type Finding, type Node } from '../../../api/index.js';
import { argv, remedy, WHOLE_PROCESS } from '../../../base/index.js';
import { FAILURES_LABEL } from '../../labels/model/labels.js';

const REPORT = 'report this bug with the error from the log, and upgrade if there is a newer release';

/** More than there are features. A node may write anything into its labels. */
const FAILURES_MAX = 30;

export function failureFindings(node: Node): readonly Finding[] {
  const label = node.description?.engine?.labels[FAILURES_LABEL];
  if (label === undefined) return [];
  const subject = nodeName(node);
  return [...label.matchAll(/([a-z-]{1,40})@(\d{1,14})/g)].slice(0, FAILURES_MAX).map(([, feature, time = '']) => {
    const common = { severity: 'warning', subject, nodeId: node.id, sinceMs: Number(time) } as const;
    if (feature === WHOLE_PROCESS) {
      return {
        ...common,
        id: `crash:${node.id}`,
        code: 'crashed',
        event: time,
        what: `swarmd on ${subject} has crashed`,
        why: `an unexpected error ended it at ${new Date(common.sinceMs).toISOString()}, and it has started again`,
        ...remedy('report this bug with the file crash.json from its state directory'),
      };
    }
    return {
      ...common,
      id: `feature:${node.id}:${feature}`,
      code: 'feature-failed',
      what: `the feature "${feature}" has failed on ${subject}`,
      why: 'it has had an unexpected error in the last five minutes; swarmd restarts it, and the other features keep running',
      ...remedy(REPORT, `on ${subject}:`, argv`journalctl --unit swarmd --grep ${'a feature has failed'}`),
    };
  });
}

export function failedCheck(nowMs: number): Finding {
  return {
    id: 'check-failed',
    severity: 'warning',
    code: 'check-failed',
    subject: '',
    what: 'some findings may be missing or out of date',
    why: 'one of the checks has had an unexpected error on this manager',
    ...remedy(REPORT, argv`journalctl --unit swarmd --grep ${'a check has failed'}`),
    sinceMs: nowMs,
  };
}
