import { Notice_Kind, PlannedStep_Action, type Notice, type StackPlan } from '../../../api/index.js';
import { counted, oneLine, printable } from '../../../base/index.js';
import { deployPlanText } from '../../../client/text/deploy-plan.js';
import { shownSteps, type PlanView, type ShownStep } from '../../../features/deployments/client/plan-view.js';
import { refusalOf } from '../../../features/deployments/manager/index.js';
import { refusalLines } from '../../../features/explain/manager/index.js';
import { deployPlanJson } from '../pages/plan-json.js';
import type { Session } from '../session.js';
import { deniedFailure } from './denials.js';
import { briefWarnings, nodeWaitWarnings, planSummary } from './plan-summary.js';

/** What changes from one deployment to the next while the project keeps its shape. */
const DAILY_TOPICS = ['image', 'variables', 'files'];

interface PlanRemarks {
  /** Warnings and notes. Those of the docker command repeat some warnings of the plan. */
  readonly messages?: readonly Notice[];
  /** Notes that hold for every deployment of the project. They are shown if they may be news. */
  readonly lastingNotes?: readonly string[];
}

/** Prints the plan. Throws if the leader would refuse it. */
export async function showPlan(
  session: Session,
  stack: string,
  plan: StackPlan,
  { messages = [], lastingNotes = [], ...view }: PlanView & PlanRemarks = {},
): Promise<void> {
  const { report, flags } = session;
  const steps = shownSteps(plan, view);
  const isBrief = !flags.json && !report.isVerbose && view.showValues !== true;
  const notes = isBrief && !steps.some(reshapes) ? [] : lastingNotes;
  const repeated = new Set(steps.flatMap((step) => step.plan?.warnings ?? []));
  const notices = [...messages, ...steps.flatMap(({ dataNotices }) => dataNotices)]
    .filter(({ text }) => !repeated.has(text))
    .map((notice) => ({ ...notice, text: printable(notice.text) }));
  await report.tell(notes.map(printable));
  await report.notices(notices.filter(({ kind }) => kind !== Notice_Kind.WARNING));
  if (isBrief) {
    const left = lastingNotes.length - notes.length;
    await report.print(
      planSummary(stack, steps, view) + (left === 0 ? '' : ` --verbose shows ${counted(left, 'note')}.`),
    );
  } else if (steps.length > 0) {
    await session.print(
      flags.json ? deployPlanJson(steps, view.files) : deployPlanText(steps, view.spared, view.files),
    );
  }
  // The warnings stand last, where the user is asked.
  await report.notices(notices.filter(({ kind }) => kind === Notice_Kind.WARNING));
  if (isBrief) {
    const warnings = steps.flatMap((step) => warningsOf(step).map((text) => ({ name: step.name, text })));
    for (const warning of [...briefWarnings(stack, warnings), ...nodeWaitWarnings(stack, steps)])
      report.printWarning(warning);
  }
  const refusal = deniedFailure(stack, { ...plan, steps }) ?? refusalOf({ ...plan, steps });
  if (refusal !== undefined) throw refusal;
  await report.warnOfLosses(steps.flatMap(({ losses }) => losses));
}

function reshapes({ action, plan }: ShownStep): boolean {
  if (plan === undefined) return false;
  return action === PlannedStep_Action.CREATE || plan.differences.some(({ topic }) => !DAILY_TOPICS.includes(topic));
}

function warningsOf(step: ShownStep): readonly string[] {
  const { name, plan, risks } = step;
  const own = [...(plan?.warnings ?? []).filter((text) => !risks.includes(text)), ...step.warnings];
  const named = own.map((text) => (text.includes(name) ? text : `${name}: ${text}`));
  const warnings = [...named, ...risks].map(oneLine);
  const errors = (plan?.slots ?? []).flatMap(({ start }) => start?.error || []);
  if (plan === undefined || errors.length === 0 || plan.awaitedNode !== '') return warnings;
  const unplaced = `${counted(errors.length, 'task')} of ${name} cannot be scheduled: ${errors[0]}`;
  return [...warnings, [unplaced, ...refusalLines(plan)].map(printable).join('\n')];
}
