import { PlannedStep_Action, PlannedStep_Kind, type PlannedStep, type StackPlan } from '../../../api/index.js';
import { printable } from '../../../base/index.js';
import { refusalOf } from '../../../features/deployments/manager/index.js';
import { shownPlan, withoutTemplate } from '../../../features/explain/manager/index.js';
import type { FileChange } from '../../../features/folders/model/changes.js';
import { deployPlanJson, deployPlanText, type ShownStep } from '../pages/deploy-plan.js';
import type { Session } from '../session.js';

export interface PlanView {
  readonly showValues?: boolean | undefined;
  /** The services whose profile is not selected. */
  readonly spared?: readonly string[];
  /** What happens to the files of a project. */
  readonly files?: readonly FileChange[];
  /** Adapts a step to the kind of file that is deployed. */
  readonly adapt?: (step: ShownStep) => ShownStep;
}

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

export function shownSteps(plan: StackPlan, { showValues = false, adapt = (step) => step }: PlanView): ShownStep[] {
  return plan.steps.filter(isWorthShowing).map((step) => {
    const detail = showValues ? step.detail : withoutTemplate(step.detail);
    return adapt({ ...step, detail, plan: step.plan && shownPlan(step.plan, showValues) });
  });
}

function isWorthShowing({ kind, action, detail }: PlannedStep): boolean {
  return kind !== PlannedStep_Kind.NETWORK || action !== PlannedStep_Action.NONE || detail !== '';
}
