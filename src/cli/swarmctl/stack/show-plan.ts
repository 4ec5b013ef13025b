import { PlannedStep_Action, PlannedStep_Kind, PlanServiceResponseSchema, type StackPlan } from '../../../api/index.js';
import { refusalOf } from '../../../features/deployments/manager/index.js';
import { deployPlanText, inOrder } from '../pages/deploy-plan.js';
import { messageJson, renderJson } from '../render/json.js';
import type { Session } from '../session.js';

/**
 * Prints the plan. Throws if the leader would refuse it.
 * @param messages those of the docker command, which repeats some warnings of the plan.
 * @param spared the services whose profile is not selected.
 */
export async function showPlan(
  session: Session,
  plan: StackPlan,
  messages: readonly string[],
  spared: readonly string[] = [],
): Promise<void> {
  if (plan.steps.length > 0) await session.print(session.flags.json ? planJson(plan) : deployPlanText(plan, spared));
  const warnings = new Set(plan.steps.flatMap((step) => step.plan?.warnings ?? []));
  for (const line of messages) if (!warnings.has(line)) await session.note(line);
  const refusal = refusalOf(plan);
  if (refusal !== undefined) throw refusal;
}

function planJson({ steps }: StackPlan): string {
  const rows = inOrder(steps).map(({ kind, name, action, detail, stranded, volumeSwitches, plan }) => ({
    kind: PlannedStep_Kind[kind].toLowerCase(),
    name,
    action: PlannedStep_Action[action].toLowerCase(),
    ...(detail === '' ? {} : { detail }),
    ...(stranded === 0 ? {} : { stranded }),
    ...(volumeSwitches.length === 0 ? {} : { volumeSwitches }),
    ...(plan === undefined ? {} : { plan: messageJson(PlanServiceResponseSchema, plan) }),
  }));
  return renderJson(rows);
}
