import { LABEL_PREFIX, wrongLabel as wrongValue, type Annotations } from '../../../api/index.js';
import type { SwarmError } from '../../../base/index.js';
import { LABEL_RULES } from '../../../specs/label-rules.js';
import { ALERTS_LABEL } from '../../alerts/model/index.js';
import { BACKUP_OF_LABEL } from '../../backups/model/index.js';
import { PLAN_LABEL } from '../../explain/model/index.js';
import { REBALANCE_LABEL, MOVE_ORDER_LABEL } from '../../rebalance/model/index.js';
import {
  AUTO_LABEL,
  CRON_DEADLINE_LABEL,
  CRON_LABEL,
  CRON_OF_LABEL,
  CRON_OVERLAP_LABEL,
  CRON_RUN_LABEL,
  CRON_SINCE_LABEL,
  CRON_STOPPED_LABEL,
  CRON_TASKS_LABEL,
  CRON_TIME_LABEL,
  CRON_ZONE_LABEL,
  FALLBACK_LABEL,
  ONE_OFF_OF_LABEL,
  STACK_ON_FAILURE_LABEL,
  STACK_REVISIONS_LABEL,
  STACK_ROLLBACK_LABEL,
  VERSIONS_LABEL,
} from '../model/index.js';

/** Labels that are requests. A manager that does not know them stores them, and then they mean nothing. */
export const REQUEST_LABELS = [CRON_RUN_LABEL, STACK_ROLLBACK_LABEL] as const;

/** Labels of services, with an example for each one that users may set. */
const SERVICE_LABELS: Readonly<Record<string, string>> = {
  [CRON_LABEL]: '0 3 * * *',
  [CRON_ZONE_LABEL]: 'Europe/Berlin',
  [CRON_OVERLAP_LABEL]: 'skip',
  [CRON_TASKS_LABEL]: '9',
  [CRON_DEADLINE_LABEL]: '1h30m',
  [CRON_RUN_LABEL]: 'now',
  [CRON_SINCE_LABEL]: '',
  [CRON_OF_LABEL]: '',
  [CRON_TIME_LABEL]: '',
  [CRON_STOPPED_LABEL]: '',
  [STACK_REVISIONS_LABEL]: '10',
  [STACK_ON_FAILURE_LABEL]: 'rollback',
  [STACK_ROLLBACK_LABEL]: '4',
  [PLAN_LABEL]: 'true',
  [REBALANCE_LABEL]: 'on-join',
  [MOVE_ORDER_LABEL]: 'start-first',
  [ALERTS_LABEL]: 'off',
  [AUTO_LABEL]: '',
  [BACKUP_OF_LABEL]: '',
  [FALLBACK_LABEL]: '',
  [ONE_OFF_OF_LABEL]: '',
};

/** The labels that users may set on a service or its container. */
export const USER_LABELS = [
  ...Object.keys(SERVICE_LABELS).filter((label) => SERVICE_LABELS[label] !== ''),
  ...LABEL_RULES.map(({ label }) => label),
];

/** Examples for labels of other objects. */
const OTHER_LABELS: Readonly<Record<string, string>> = { [VERSIONS_LABEL]: '3' };

/** The error for an invalid label value, with the example from the tables above. */
export function wrongLabel(label: string, value: string, problem: string): SwarmError {
  return wrongValue(label, value, problem, SERVICE_LABELS[label] ?? OTHER_LABELS[label] ?? '');
}

export function isOwnLabel(label: string): boolean {
  return label.startsWith(LABEL_PREFIX);
}

/** Whether any label has our prefix. Most services have none, and need none of the work that they ask for. */
export function hasOwnLabels(annotations: Annotations | undefined): boolean {
  for (const label in annotations?.labels) if (isOwnLabel(label)) return true;
  return false;
}

export function isServiceLabel(label: string): boolean {
  return Object.hasOwn(SERVICE_LABELS, label);
}

/** Parses a whole number of tasks or versions within limits. @throws with the label's name. */
export function countOf(label: string, value: string, least: number, most: number): number {
  const count = /^\d{1,9}$/.test(value) ? Number(value) : NaN;
  if (!(count >= least && count <= most)) {
    throw wrongLabel(label, value, `must be a whole number from ${least} to ${most}`);
  }
  return count;
}
