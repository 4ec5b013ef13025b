import { PlannedStep_Action, PlannedStep_ImageCause, PlannedStep_Kind, type PlannedStep } from '../../api/index.js';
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

const IMAGE_CAUSES: Readonly<Record<PlannedStep_ImageCause, string>> = {
  [PlannedStep_ImageCause.UNKNOWN_INPUTS]: 'the inputs of its build are unknown',
  [PlannedStep_ImageCause.UNKNOWN_EARLIER_INPUTS]: 'the inputs of the deployed one are unknown',
  [PlannedStep_ImageCause.BASE_IMAGE]: 'its base image has changed',
  [PlannedStep_ImageCause.DOCKERFILE]: 'its Dockerfile has changed',
  [PlannedStep_ImageCause.FILES]: 'its files have changed',
  [PlannedStep_ImageCause.BUILD_ARGUMENTS]: 'its build arguments have changed',
  [PlannedStep_ImageCause.BUILD_SETTINGS]: 'its build settings have changed',
  [PlannedStep_ImageCause.NO_CACHE]: '--no-cache',
  [PlannedStep_ImageCause.IMAGE_LOST]: 'the deployed one is lost',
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
  const risks = new Set(inOrder(steps).flatMap((step) => step.risks));
  return [
    ...sorted.flatMap((step) => [...linesOf(step, spared), ...warningLines(step)]),
    ...fileChangeLines(files ?? []),
    ...forecastLines(steps.flatMap(({ action, plan }) => (action === NONE ? [] : (plan ?? [])))),
    ...[...risks].map((text) => `warning: ${text}`),
  ]
    .map(printable)
    .join('\n');
}

/** Why a service that is not deployed stays. */
export function keptText(name: string, spared: readonly string[]): string {
  return spared.includes(name) ? SPARED : ACTIONS[KEEP];
}

/** Why the service's image is new, such as `its base image has changed`. Empty if the plan does not say. */
export function imageCausesText({ imageCauses }: Pick<PlannedStep, 'imageCauses'>): string {
  return imageCauses.map((cause) => IMAGE_CAUSES[cause]).join(', ');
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

function linesOf(step: ShownStep, spared: readonly string[]): readonly string[] {
  const { kind, name, action, detail, plan } = step;
  const fate = action === KEEP ? keptText(name, spared) : ACTIONS[action];
  const head = `${PlannedStep_Kind[kind].toLowerCase()} ${name}: ${fate}${detail === '' ? '' : `: ${detail}`}`;
  if (plan === undefined || action === NONE) return [head];
  // A new service needs no list of its fields.
  const shown = action === CREATE ? { ...plan, differences: [] } : plan;
  if (shown.differences.length === 0 && shown.slots.length === 0) return [head];
  const why = step.imageCauses.length === 0 ? [] : [`the image is new: ${imageCausesText(step)}`];
  return [head, ...[...why, ...stepLines(shown)].map((line) => `  ${line}`)];
}
