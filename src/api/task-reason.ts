import { cachedIfFrozen } from '../base/index.js';
import { healthReportIn } from './health-report.js';
import { textMask } from './hidden-values.js';
import { TaskState, type Task } from './messages.js';

/** Errors of agents can be long. The task's page shows all of it. */
const LENGTH_MAX = 300;

/** More than our own agents report about a health check. */
const REPORT_LENGTH_MAX = 800;

/**
 * Why a task does not run, as far as its status shows; empty if that says nothing. Hidden values are masked. The report
 * of a health check stays, so mask the text again for those who may not see the service's values.
 */
export const taskReason = cachedIfFrozen((task: Task): string => {
  const { status, spec } = task;
  if (status === undefined) return '';
  if (status.state === TaskState.COMPLETE) return 'it ended with exit code 0';
  if (status.err === '') return '';
  const mask = textMask(task, spec);
  const error = mask(status.err).replace(/^task: non-zero exit \((\d+)\)/, 'it ended with exit code $1');
  return error.slice(0, LENGTH_MAX) + mask(healthReportIn(status.err).slice(0, REPORT_LENGTH_MAX));
});

/** Whether {@link taskReason} says anything. Much cheaper, since nothing is masked. */
export function hasTaskReason({ status }: Task): boolean {
  return status !== undefined && (status.state === TaskState.COMPLETE || status.err !== '');
}
