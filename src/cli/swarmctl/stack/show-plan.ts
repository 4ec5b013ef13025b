import { PlanServiceResponseSchema } from '../../../api/index.js';
import { Code, SwarmError } from '../../../base/index.js';
import { deployPlanText, inOrder } from '../pages/deploy-plan.js';
import { messageJson, renderJson } from '../render/json.js';
import type { Session } from '../session.js';
import type { DeployPlan } from './deploy-plan.js';

/** Prints the plan. Throws if the deployment would fail, or take a service down. */
export async function showPlan(session: Session, plan: DeployPlan): Promise<void> {
  if (plan.steps.length > 0) await session.print(session.flags.json ? planJson(plan) : deployPlanText(plan));
  // The docker command gives its reason last.
  const lines = plan.messages.split('\n').filter((line) => line !== '');
  const failure = plan.isComplete ? undefined : (lines.pop() ?? 'it failed without a reason');
  for (const line of lines) await session.note(line);
  if (failure !== undefined) throw new SwarmError(Code.FAILED_PRECONDITION, `docker stack deploy: ${failure}`);
  if (plan.rivals?.length) throw new SwarmError(Code.FAILED_PRECONDITION, plan.rivals.join('. '));
  const refused = plan.steps.filter(({ action }) => action === 'refuse').map(({ kind, name }) => `${kind} ${name}`);
  if (refused.length > 0) {
    throw new SwarmError(Code.FAILED_PRECONDITION, `docker stack deploy would fail at ${refused.join(', ')}`);
  }
  const stranded = plan.steps.flatMap(({ name, stranded }) => (stranded === undefined ? [] : name)).sort();
  if (stranded.length > 0) {
    const remedy = 'correct what the plan says about the nodes, or stop them yourself first';
    throw new SwarmError(
      Code.FAILED_PRECONDITION,
      `running tasks of ${stranded.join(', ')} would stop, and no node can take their replacements: ${remedy}`,
    );
  }
}

function planJson({ steps }: DeployPlan): string {
  const rows = inOrder(steps).map(({ plan, ...step }) => ({
    ...step,
    ...(plan === undefined ? {} : { plan: messageJson(PlanServiceResponseSchema, plan) }),
  }));
  return renderJson(rows);
}
