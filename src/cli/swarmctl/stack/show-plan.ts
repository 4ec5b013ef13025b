import type { StackPlan } from '../../../api/index.js';
import { printable } from '../../../base/index.js';
import { deployPlanText } from '../../../client/text/deploy-plan.js';
import { shownSteps, type PlanView } from '../../../features/deployments/client/plan-view.js';
import { refusalOf } from '../../../features/deployments/manager/index.js';
import { deployPlanJson } from '../pages/plan-json.js';
import type { Session } from '../session.js';

/**
 * Prints the plan. Throws if the leader would refuse it.
 * @param messages those of the docker command, which repeats some warnings of the plan.
 */
export async function showPlan(
  session: Session,
  plan: StackPlan,
  messages: readonly string[],
  view: PlanView = {},
): Promise<void> {
  const steps = shownSteps(plan, view);
  if (steps.length > 0)
    await session.print(
      session.flags.json ? deployPlanJson(steps, view.files) : deployPlanText(steps, view.spared, view.files),
    );
  const warnings = new Set(steps.flatMap((step) => step.plan?.warnings ?? []));
  for (const line of messages) if (!warnings.has(line)) await session.note(printable(line));
  const refusal = refusalOf({ ...plan, steps });
  if (refusal !== undefined) throw refusal;
}
