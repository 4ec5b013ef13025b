import { containerLabelsOf, NAMESPACE_LABEL, parseSwitch, unlessWrong, type Task } from '../../../api/index.js';
import { CRON_OF_LABEL, ONE_OFF_OF_LABEL } from '../../../specs/labels.js';
import { LOGS_LABEL } from './labels.js';
import type { TaskOrigin } from './log-store.js';

/**
 * Whether only some users may read the task's log. Such logs are not stored: the permission is checked against the
 * task's service, and stored lines remain after that service is removed.
 */
export type IsRestricted = (spec: Task['spec']) => boolean;

/** The stack, service and slot under which a task's lines are stored. */
export function originOf({ id, slot, spec, serviceAnnotations }: Task): TaskOrigin {
  const { name = '', labels = {} } = serviceAnnotations ?? {};
  const cronJob = labels[CRON_OF_LABEL];
  // A cron job's run has the stack's label only on its container. Any user can set a container label, so it counts only
  // if the job's name starts with that stack's name.
  const containerStack = containerLabelsOf(spec)[NAMESPACE_LABEL] ?? '';
  const isJobOfStack = cronJob?.startsWith(`${containerStack}_`) === true;
  const stack = labels[NAMESPACE_LABEL] ?? (isJobOfStack ? containerStack : '');
  return { id, name, stack, service: cronJob ?? name, slot: Number(slot) };
}

/** Whether the node stores the task's output. */
export function isStored({ spec, serviceAnnotations }: Task): boolean {
  const { name = '', labels = {} } = serviceAnnotations ?? {};
  const value = containerLabelsOf(spec)[LOGS_LABEL] ?? labels[LOGS_LABEL] ?? 'on';
  // An invalid value turns storing off, and a label on the service counts too, because the user has probably meant
  // that.
  const isEnabled = unlessWrong(() => parseSwitch(LOGS_LABEL, value)) === true;
  // One-off commands are not stored, because they may print something like a dump of a database.
  const isOneOff = ONE_OFF_OF_LABEL in labels;
  return name !== '' && !isOneOff && isEnabled;
}
