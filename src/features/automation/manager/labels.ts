import { LABEL_PREFIX, wrongLabel as wrongValue, type Annotations } from '../../../api/index.js';
import type { SwarmError } from '../../../base/index.js';
import { LABELS } from '../../index.js';
import { CRON_RUN_LABEL, STACK_ROLLBACK_LABEL } from '../model/index.js';

/** Labels that are requests. A manager that does not know them stores them, and then they mean nothing. */
export const REQUEST_LABELS = [CRON_RUN_LABEL, STACK_ROLLBACK_LABEL] as const;

/** The labels that users may set on a service or its container. */
export const USER_LABELS = [...LABELS].flatMap(([label, { place, example, check }]) =>
  place !== undefined && (example ?? check) !== undefined ? label : [],
);

/** The error for an invalid label value, with the label's example. */
export function wrongLabel(label: string, value: string, problem: string): SwarmError {
  return wrongValue(label, value, problem, LABELS.get(label)?.example ?? '');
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
  return LABELS.get(label)?.place !== undefined;
}

/** Parses a whole number of tasks or versions within limits. @throws with the label's name. */
export function countOf(label: string, value: string, least: number, most: number): number {
  const count = /^\d{1,9}$/.test(value) ? Number(value) : NaN;
  if (!(count >= least && count <= most)) {
    throw wrongLabel(label, value, `must be a whole number from ${least} to ${most}`);
  }
  return count;
}
