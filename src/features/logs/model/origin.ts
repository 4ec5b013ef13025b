import { containerLabelsOf, NAMESPACE_LABEL, parseSwitch, unlessWrong, type Task } from '../../../api/index.js';
import { CRON_OF_LABEL, ONE_OFF_OF_LABEL } from '../../../specs/labels.js';
import { LOGS_LABEL } from './labels.js';
import type { TaskOrigin } from './log-store.js';

/** Whether only some users may read the task's log. Nobody can judge that after its service is gone. */
export type IsRestricted = (spec: Task['spec']) => boolean;

export function originOf({ id, slot, spec, serviceAnnotations }: Task): TaskOrigin {
  const { name = '', labels = {} } = serviceAnnotations ?? {};
  const job = labels[CRON_OF_LABEL];
  // Only the container of a cron job's run has the label of the stack.
  const claimed = containerLabelsOf(spec)[NAMESPACE_LABEL] ?? '';
  const stack = labels[NAMESPACE_LABEL] ?? (job?.startsWith(`${claimed}_`) === true ? claimed : '');
  return { id, name, stack, service: job ?? name, slot: Number(slot) };
}

/** A one-off command may print a dump of a database. A wrong or misplaced label was meant to turn storing off. */
export function isStored({ spec, serviceAnnotations }: Task): boolean {
  const { name = '', labels = {} } = serviceAnnotations ?? {};
  const value = containerLabelsOf(spec)[LOGS_LABEL] ?? labels[LOGS_LABEL] ?? 'on';
  return name !== '' && !(ONE_OFF_OF_LABEL in labels) && unlessWrong(() => parseSwitch(LOGS_LABEL, value)) === true;
}
