import { PlannedStep_Action, PlannedStep_Kind, type PlannedStep, type StackPlan } from '../../../api/index.js';
import { shownPlan, withoutTemplate } from '../../explain/manager/index.js';
import type { ShownPlan } from '../../explain/manager/shown-plan.js';
import type { FileChange } from '../../folders/model/changes.js';

/** A step of a plan, prepared for display. */
export interface ShownStep extends PlannedStep {
  readonly plan?: ShownPlan | undefined;
  /** This field and `backupOf` are set only for a Compose project. */
  readonly isJob?: boolean;
  /** For the job of a backup: its volume, as the project names it. */
  readonly backupOf?: string | undefined;
}

/** Options for displaying a plan. */
export interface PlanView {
  readonly showValues?: boolean | undefined;
  /** The services whose profile is not selected. */
  readonly spared?: readonly string[];
  /** What happens to the files of a project. */
  readonly files?: readonly FileChange[];
  /** Adapts a step to the kind of file that is deployed. */
  readonly adapt?: (step: ShownStep) => ShownStep;
}

/** The steps that a user sees: without unchanged networks, and with values hidden unless they are asked for. */
export function shownSteps(plan: StackPlan, { showValues = false, adapt = (step) => step }: PlanView): ShownStep[] {
  return plan.steps.filter(isWorthShowing).map((step) => {
    const detail = showValues ? step.detail : withoutTemplate(step.detail);
    return adapt({ ...step, detail, plan: step.plan && shownPlan(step.plan, showValues) });
  });
}

function isWorthShowing({ kind, action, detail }: PlannedStep): boolean {
  return kind !== PlannedStep_Kind.NETWORK || action !== PlannedStep_Action.NONE || detail !== '';
}
