import { PlannedStep_Action, PlannedStep_Kind, type PlannedStep, type StackPlan } from '../../../api/index.js';
import { compareTexts } from '../../../base/index.js';
import { forecastLines, stepsText } from '../../../features/explain/manager/index.js';

const { NETWORK, SECRET, CONFIG, SERVICE } = PlannedStep_Kind;
const { CREATE, UPDATE, REMOVE, KEEP, NONE, REFUSE } = PlannedStep_Action;

const KINDS = [NETWORK, SECRET, CONFIG, SERVICE];

/** Written by the docker command. It repeats the image. */
const IMAGE_LABEL = 'annotations.labels["com.docker.stack.image"]';

const ACTIONS: Readonly<Record<PlannedStep['action'], string>> = {
  [CREATE]: 'new',
  [UPDATE]: 'changes',
  [REMOVE]: 'is removed',
  [KEEP]: 'is not in the file, and stays without --prune',
  [NONE]: 'stays as it is',
  [REFUSE]: 'is refused',
};

const SPARED = 'stays as it is, because its profile is not selected with --profile';

/**
 * What a deployment would do, object by object. Changes of volumes come last, where the user is asked.
 * @param spared the services whose profile is not selected.
 */
export function deployPlanText({ steps }: StackPlan, spared: readonly string[] = []): string {
  const sorted = inOrder(steps);
  return [
    ...sorted.flatMap((step) => [...linesOf(step, spared), ...warningLines(step)]),
    ...forecastLines(steps.flatMap(({ action, plan }) => (action === NONE ? [] : (plan?.slots ?? [])))),
    ...sorted.flatMap(({ volumeSwitches }) => volumeSwitches.map((text) => `warning: ${text}`)),
  ].join('\n');
}

export function inOrder(steps: readonly PlannedStep[]): readonly PlannedStep[] {
  return steps.toSorted((a, b) => KINDS.indexOf(a.kind) - KINDS.indexOf(b.kind) || compareTexts(a.name, b.name));
}

function warningLines({ plan }: PlannedStep): readonly string[] {
  return plan?.warnings.map((warning) => `  warning: ${warning}`) ?? [];
}

function linesOf({ kind, name, action, detail, plan }: PlannedStep, spared: readonly string[]): readonly string[] {
  const fate = action === KEEP && spared.includes(name) ? SPARED : ACTIONS[action];
  const head = `${PlannedStep_Kind[kind].toLowerCase()} ${name}: ${fate}${detail === '' ? '' : `: ${detail}`}`;
  if (plan === undefined || action === NONE) return [head];
  // A new service needs no list of its fields.
  const changes = action === CREATE ? [] : plan.changes.filter(({ field }) => field !== IMAGE_LABEL);
  const shown = { ...plan, changes };
  if (shown.changes.length === 0 && shown.slots.length === 0) return [head];
  return [
    head,
    ...stepsText(shown)
      .split('\n')
      .map((line) => `  ${line}`),
  ];
}
