import { containerLabelsOf, NAMESPACE_LABEL, parseSwitch, unlessWrong, type Task } from '../../../api/index.js';
import { CRON_OF_LABEL, ONE_OFF_OF_LABEL } from '../../../specs/labels.js';
import { LOGS_LABEL } from './labels.js';
import type { TaskOrigin } from './log-store.js';

/**
 * Whether only some users may read the task's log. Such logs are not stored, because the permission is checked against
 * the service, which stored lines outlive.
 */
export type IsRestricted = (spec: Task['spec']) => boolean;

export function originOf({ id, slot, spec, serviceAnnotations }: Task): TaskOrigin {
  const { name = '', labels = {} } = serviceAnnotations ?? {};
  const cronJob = labels[CRON_OF_LABEL];
  // A cron job's run has the stack's label only on its container. Anybody can set that, so the job's name must fit.
  const containerStack = containerLabelsOf(spec)[NAMESPACE_LABEL] ?? '';
  const isJobOfStack = cronJob?.startsWith(`${containerStack}_`) === true;
  const stack = labels[NAMESPACE_LABEL] ?? (isJobOfStack ? containerStack : '');
  return { id, name, stack, service: cronJob ?? name, slot: Number(slot) };
}

/** Whether the node stores the task's output. */
export function isStored({ spec, serviceAnnotations }: Task): boolean {
  const { name = '', labels = {} } = serviceAnnotations ?? {};
  const value = containerLabelsOf(spec)[LOGS_LABEL] ?? labels[LOGS_LABEL] ?? 'on';
  // Whoever has written an invalid value, or has put the label on the service, meant to turn storing off.
  const isEnabled = unlessWrong(() => parseSwitch(LOGS_LABEL, value)) === true;
  // A one-off command may print a dump of a database.
  const isOneOff = ONE_OFF_OF_LABEL in labels;
  return name !== '' && !isOneOff && isEnabled;
}
