import { PlannedStep_Action, PlannedStep_Kind, type PlannedStep } from '../../api/index.js';
import { compareTexts, printable } from '../../base/index.js';
import type { ShownStep } from '../../features/deployments/client/plan-view.js';
import { forecastLines, stepLines } from '../../features/explain/manager/index.js';
import { fileChangeLines, type FileChange } from '../../features/folders/model/changes.js';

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

/** The names of the secrets and configs in which a project's files travel. */
const CARRIER = /_(files\.[\da-f]{8}\.\w+-\d+|file\..*\.[\da-f]{8})$/;

const SPARED = 'stays as it is, because its profile is not selected with --profile';

/**
 * What a deployment would do, object by object. The risks come last, where the user is asked.
 * @param spared the services whose profile is not selected.
 */
export function deployPlanText(
  steps: readonly ShownStep[],
  spared: readonly string[] = [],
  files?: readonly FileChange[],
): string {
  const sorted = inOrder(steps).filter((step) => files === undefined || !carriesFiles(step));
  const risks = new Set(inOrder(steps).flatMap((step) => [...step.risks, ...step.volumeSwitches]));
  return [
    ...sorted.flatMap((step) => [...linesOf(step, spared), ...warningLines(step)]),
    ...fileChangeLines(files ?? []),
    ...forecastLines(steps.flatMap(({ action, plan }) => (action === NONE ? [] : (plan?.slots ?? [])))),
    ...[...risks].map((text) => `warning: ${text}`),
  ]
    .map(printable)
    .join('\n');
}

/** Why a service that is not deployed stays. */
export function keptText(name: string, spared: readonly string[]): string {
  return spared.includes(name) ? SPARED : ACTIONS[KEEP];
}

export function carriesFiles({ kind, name, action }: ShownStep): boolean {
  return (kind === SECRET || kind === CONFIG) && action !== REFUSE && CARRIER.test(name);
}

export function inOrder(steps: readonly ShownStep[]): readonly ShownStep[] {
  return steps.toSorted((a, b) => KINDS.indexOf(a.kind) - KINDS.indexOf(b.kind) || compareTexts(a.name, b.name));
}

function warningLines({ plan, risks }: PlannedStep): readonly string[] {
  return (plan?.warnings ?? []).filter((warning) => !risks.includes(warning)).map((warning) => `  warning: ${warning}`);
}

function linesOf({ kind, name, action, detail, plan }: ShownStep, spared: readonly string[]): readonly string[] {
  const fate = action === KEEP ? keptText(name, spared) : ACTIONS[action];
  const head = `${PlannedStep_Kind[kind].toLowerCase()} ${name}: ${fate}${detail === '' ? '' : `: ${detail}`}`;
  if (plan === undefined || action === NONE) return [head];
  // A new service needs no list of its fields.
  const shown = action === CREATE ? { ...plan, differences: [] } : plan;
  if (shown.differences.length === 0 && shown.slots.length === 0) return [head];
  return [head, ...stepLines(shown).map((line) => `  ${line}`)];
}
