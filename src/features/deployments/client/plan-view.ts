import { PlannedStep_Action, PlannedStep_Kind, type PlannedStep, type StackPlan } from '../../../api/index.js';
import { shownPlan, withoutTemplate } from '../../explain/manager/index.js';
import type { ShownPlan } from '../../explain/manager/shown-plan.js';
import type { FileChange } from '../../folders/model/changes.js';

/** A step of a plan, prepared for display. */
export interface ShownStep extends PlannedStep {
  readonly plan?: ShownPlan | undefined;
  readonly reason: string;
  /** Whether the step is about a job. This field and `backupOf` are set only for a Compose project. */
  readonly isJob?: boolean;
  /** If the step is about a backup job: the volume that it backs up, by its name in the Compose file. */
  readonly backupOf?: string | undefined;
}

/** Options for displaying a plan. */
export interface PlanView {
  /** Whether to show the values of variables, which are hidden by default. */
  readonly showValues?: boolean | undefined;
  /** The services that `--prune` does not remove, because their Compose profile is not selected. */
  readonly spared?: readonly string[];
  /** The changes to the files of the Compose project that services mount. */
  readonly files?: readonly FileChange[];
  /** Changes each step before it is shown. A Compose project uses this to set `isJob` and `backupOf`. */
  readonly adapt?: (step: ShownStep) => ShownStep;
}

/**
 * The steps that a user sees: without unchanged networks, and with values hidden unless they are asked for. A loss is
 * only in `losses`, and not among the other warnings.
 */
export function shownSteps(plan: StackPlan, { showValues = false, adapt = (step) => step }: PlanView): ShownStep[] {
  return plan.steps.filter(isWorthShowing).map((step) => {
    const shown = (text = ''): string => (showValues ? text : withoutTemplate(text));
    const texts = { detail: shown(step.detail), reason: shown(step.reason), warnings: step.warnings.map(shown) };
    const withoutLosses = (texts: readonly string[]): string[] =>
      texts.filter((text) => !step.losses.some((loss) => loss.text === text));
    const plan = step.plan && shownPlan({ ...step.plan, warnings: withoutLosses(step.plan.warnings) }, showValues);
    return adapt({ ...step, ...texts, plan, risks: withoutLosses(step.risks) });
  });
}

function isWorthShowing({ kind, action, detail }: PlannedStep): boolean {
  return kind !== PlannedStep_Kind.NETWORK || action !== PlannedStep_Action.NONE || detail !== '';
}
