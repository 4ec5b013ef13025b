import type { FieldChange, PlannedStep, StackPlan } from '../../../api/index.js';
import { AUTO_LABEL } from '../../../features/automation/model/index.js';
import { isJob, membersOf, type Project } from './project.js';

const ENVIRONMENT = 'task.container.env';
const PAYLOADS = ['task.container.secrets', 'task.container.configs'];

/** The plan as the user sees it. It often ends up in the log of a CI system, so it has no values of variables. */
export function projectPlan(plan: StackPlan, project: Project): StackPlan {
  const jobs = membersOf(project)
    .filter(isJob)
    .map(({ name }) => `${project.name}_${name}`);
  const shown = (step: PlannedStep): PlannedStep => {
    if (step.plan === undefined) return step;
    // The earlier runs of a job are of no interest.
    const slots = step.plan.slots.filter(({ start }) => start !== undefined || !jobs.includes(step.name));
    return { ...step, plan: { ...step.plan, slots, changes: step.plan.changes.flatMap(asShown) } };
  };
  return { ...plan, steps: plan.steps.map(shown) };
}

function asShown(change: FieldChange): readonly FieldChange[] {
  if (change.field === `annotations.labels["${AUTO_LABEL}"]`) return [];
  if (PAYLOADS.includes(change.field)) return asNewData(change) ?? [change];
  return withoutValues(change);
}

/** One short line for each secret or config of which the service gets another version; undefined if more changes. */
function asNewData(change: FieldChange): readonly FieldChange[] | undefined {
  const [before, after] = [referencesIn(change.before), referencesIn(change.after)];
  if (before.map(({ file }) => file).join() !== after.map(({ file }) => file).join()) return undefined;
  return after
    .filter(({ id }, at) => id !== before[at]?.id)
    .map(({ name }) => ({
      ...change,
      field: `${change.field}.${String(name)}`,
      before: '(old data)',
      after: '(new data)',
    }));
}

function referencesIn(json: string): readonly Record<'id' | 'name' | 'file', unknown>[] {
  return (JSON.parse(json || '[]') as readonly Record<string, unknown>[]).map((one) => ({
    id: one['secretId'] ?? one['configId'],
    name: one['secretName'] ?? one['configName'],
    file: JSON.stringify(one['file']),
  }));
}

/** For a change of the variables, one line for each, with its name alone. */
export function withoutValues<C extends Pick<FieldChange, 'field' | 'before' | 'after'>>(change: C): readonly C[] {
  if (change.field !== ENVIRONMENT) return [change];
  const [before, after] = [variablesIn(change.before), variablesIn(change.after)];
  return [...new Set([...before.keys(), ...after.keys()])]
    .filter((name) => before.get(name) !== after.get(name))
    .map((name) => ({
      ...change,
      field: `${ENVIRONMENT}.${name}`,
      before: before.has(name) ? '(hidden)' : '',
      after: after.has(name) ? '(hidden)' : '',
    }));
}

function variablesIn(json: string): ReadonlyMap<string, string> {
  return new Map((JSON.parse(json || '[]') as readonly string[]).map((entry) => [entry.split('=')[0] ?? '', entry]));
}
