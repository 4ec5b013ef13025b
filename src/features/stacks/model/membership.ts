import {
  containerOfSpec,
  NAMESPACE_LABEL,
  stackOf,
  type Annotations,
  type Service,
  type Task,
} from '../../../api/index.js';
import { oneOffOf } from '../../../specs/job-kinds.js';
import { CRON_OF_LABEL } from '../../../specs/labels.js';
import { by, type Objects, type ReadTransaction } from '../../../store/index.js';

/** The kinds of objects that a stack has, in the order in which they can be removed. */
export const STACK_TABLES = ['service', 'secret', 'config', 'network'] as const;

export type StackTable = (typeof STACK_TABLES)[number];

/** The objects that have the stack's label. Runs of cron jobs and one-off commands have none. */
export function objectsOfStack(tx: ReadTransaction, table: StackTable, stack: string): readonly Objects[StackTable][] {
  return tx.find(table, by.stack(stack));
}

/** Runs of cron jobs and one-off commands belong where their service does, or by their name if that is gone. */
export function isOfStack(stack: string, annotations: Annotations | undefined, services: readonly Service[]): boolean {
  const own = stackOf({ annotations });
  const parent = parentOf(annotations);
  if (own !== undefined || parent === undefined) return own === stack;
  const service = services.find(({ spec }) => spec?.annotations?.name === parent);
  return service === undefined ? parent.startsWith(`${stack}_`) : stackOf(service.spec) === stack;
}

/** A run outlasts its cron job while it stops. Its container then still has the label that a deployment gives it. */
export function isTaskOfStack(stack: string, task: Task, services: readonly Service[]): boolean {
  if (isOfStack(stack, task.serviceAnnotations, services)) return true;
  const isRun = parentOf(task.serviceAnnotations) !== undefined;
  return isRun && containerOfSpec(task.spec)?.labels[NAMESPACE_LABEL] === stack;
}

/** The name of the service for which a job runs. */
function parentOf(annotations: Annotations | undefined): string | undefined {
  return annotations?.labels[CRON_OF_LABEL] ?? oneOffOf(annotations);
}
