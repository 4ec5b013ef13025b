import {
  PlannedStep_Action,
  PlannedStep_Kind,
  PlanServiceResponseSchema,
  type PlannedStep,
} from '../../../api/index.js';
import { compareTexts, printable } from '../../../base/index.js';
import { forecastLines, stepLines, type ShownPlan } from '../../../features/explain/manager/index.js';
import { fileChangeLines, type FileChange } from '../../../features/folders/model/changes.js';
import { messageJson, renderJson } from '../render/json.js';

export interface ShownStep extends PlannedStep {
  readonly plan?: ShownPlan | undefined;
}

const { NETWORK, SECRET, CONFIG, SERVICE } = PlannedStep_Kind;
const { CREATE, UPDATE, REMOVE, KEEP, NONE, REFUSE } = PlannedStep_Action;

const KINDS = [NETWORK, SECRET, CONFIG, SERVICE];

const ACTIONS: Readonly<Record<PlannedStep['action'], string>> = {
  [CREATE]: 'new',
  [UPDATE]: 'changes',
  [REMOVE]: 'is removed',
  [KEEP]: 'is not in the file, and stays without --prune',
  [NONE]: 'stays as it is',
  [REFUSE]: 'is refused',
};

const FILE_ACTIONS = { add: 'create', fill: 'create', change: 'update', remove: 'remove' } as const;

/** The names of the secrets and configs in which a project's files travel. */
const CARRIER = /_(files\.[\da-f]{8}\.\w+-\d+|file\..*\.[\da-f]{8})$/;

const SPARED = 'stays as it is, because its profile is not selected with --profile';

/**
 * What a deployment would do, object by object. Changes of volumes come last, where the user is asked.
 * @param spared the services whose profile is not selected.
 */
export function deployPlanText(
  steps: readonly ShownStep[],
  spared: readonly string[] = [],
  files?: readonly FileChange[],
): string {
  const sorted = inOrder(steps).filter((step) => files === undefined || !carriesFiles(step));
  return [
    ...sorted.flatMap((step) => [...linesOf(step, spared), ...warningLines(step)]),
    ...fileChangeLines(files ?? []),
    ...forecastLines(steps.flatMap(({ action, plan }) => (action === NONE ? [] : (plan?.slots ?? [])))),
    ...sorted.flatMap(({ volumeSwitches }) => volumeSwitches.map((text) => `warning: ${text}`)),
  ]
    .map(printable)
    .join('\n');
}

export function deployPlanJson(steps: readonly ShownStep[], files: readonly FileChange[] = []): string {
  const rows = inOrder(steps).map(({ kind, name, action, detail, stranded, volumeSwitches, plan }) => ({
    kind: PlannedStep_Kind[kind].toLowerCase(),
    name,
    action: PlannedStep_Action[action].toLowerCase(),
    ...(detail === '' ? {} : { detail }),
    ...(stranded === 0 ? {} : { stranded }),
    ...(volumeSwitches.length === 0 ? {} : { volumeSwitches }),
    ...(plan === undefined ? {} : { plan: planJson(plan) }),
  }));
  return renderJson([
    ...rows,
    ...files.map(({ path, action }) => ({ kind: 'file', name: path, action: FILE_ACTIONS[action] })),
  ]);
}

export function planJson(plan: ShownPlan): object {
  return { ...messageJson(PlanServiceResponseSchema, plan), differences: plan.differences };
}

function carriesFiles({ kind, name, action }: ShownStep): boolean {
  return (kind === SECRET || kind === CONFIG) && action !== REFUSE && CARRIER.test(name);
}

function inOrder(steps: readonly ShownStep[]): readonly ShownStep[] {
  return steps.toSorted((a, b) => KINDS.indexOf(a.kind) - KINDS.indexOf(b.kind) || compareTexts(a.name, b.name));
}

function warningLines({ plan }: PlannedStep): readonly string[] {
  return plan?.warnings.map((warning) => `  warning: ${warning}`) ?? [];
}

function linesOf({ kind, name, action, detail, plan }: ShownStep, spared: readonly string[]): readonly string[] {
  const fate = action === KEEP && spared.includes(name) ? SPARED : ACTIONS[action];
  const head = `${PlannedStep_Kind[kind].toLowerCase()} ${name}: ${fate}${detail === '' ? '' : `: ${detail}`}`;
  if (plan === undefined || action === NONE) return [head];
  // A new service needs no list of its fields.
  const shown = action === CREATE ? { ...plan, differences: [] } : plan;
  if (shown.differences.length === 0 && shown.slots.length === 0) return [head];
  return [head, ...stepLines(shown).map((line) => `  ${line}`)];
}
