import { PlannedStep_Action, PlannedStep_Kind, type PlannedStep, type StackPlan } from '../../../api/index.js';
import { planText } from '../../../features/explain/manager/index.js';
import { compareTexts } from './task-order.js';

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

/** What a deployment would do, object by object. Changes of volumes come last, where the user is asked. */
export function deployPlanText({ steps }: StackPlan): string {
  const sorted = inOrder(steps);
  return [
    ...sorted.flatMap((step) => [...linesOf(step), ...warningLines(step)]),
    ...sorted.flatMap(({ volumeSwitches }) => volumeSwitches.map((text) => `warning: ${text}`)),
  ].join('\n');
}

export function inOrder(steps: readonly PlannedStep[]): readonly PlannedStep[] {
  return steps.toSorted((a, b) => KINDS.indexOf(a.kind) - KINDS.indexOf(b.kind) || compareTexts(a.name, b.name));
}

function warningLines({ plan }: PlannedStep): readonly string[] {
  return plan?.warnings.map((warning) => `  warning: ${warning}`) ?? [];
}

function linesOf({ kind, name, action, detail, plan }: PlannedStep): readonly string[] {
  const head = `${PlannedStep_Kind[kind].toLowerCase()} ${name}: ${ACTIONS[action]}${detail === '' ? '' : `: ${detail}`}`;
  if (plan === undefined || action === NONE) return [head];
  // A new service needs no list of its fields.
  const changes = action === CREATE ? [] : plan.changes.filter(({ field }) => field !== IMAGE_LABEL);
  const shown = { ...plan, changes, warnings: [] };
  if (shown.changes.length === 0 && shown.slots.length === 0) return [head];
  return [
    head,
    ...planText(shown)
      .split('\n')
      .map((line) => `  ${line}`),
  ];
}
