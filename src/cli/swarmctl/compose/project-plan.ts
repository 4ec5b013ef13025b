import type { FieldChange, PlannedStep, StackPlan } from '../../../api/index.js';
import { isJob, membersOf, type Project } from './project.js';

const ENVIRONMENT = 'task.container.env';

/** The plan as the user sees it. It often ends up in the log of a CI system, so it has no values of variables. */
export function projectPlan(plan: StackPlan, project: Project): StackPlan {
  const jobs = membersOf(project)
    .filter(isJob)
    .map(({ name }) => `${project.name}_${name}`);
  const shown = (step: PlannedStep): PlannedStep => {
    if (step.plan === undefined) return step;
    // The earlier runs of a job are of no interest.
    const slots = step.plan.slots.filter(({ start }) => start !== undefined || !jobs.includes(step.name));
    return { ...step, plan: { ...step.plan, slots, changes: step.plan.changes.flatMap(withoutValues) } };
  };
  return { ...plan, steps: plan.steps.map(shown) };
}

function withoutValues(change: FieldChange): readonly FieldChange[] {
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
