import {
  DataLossSchema,
  PlannedStep_Action,
  PlannedStep_Cause,
  PlannedStep_ImageCause,
  PlannedStep_Kind,
  PlanServiceResponseSchema,
} from '../../../api/index.js';
import { inOrder } from '../../../client/text/deploy-plan.js';
import type { ShownStep } from '../../../features/deployments/client/plan-view.js';
import type { ShownPlan } from '../../../features/explain/manager/shown-plan.js';
import type { FileChange } from '../../../features/folders/model/changes.js';
import { messageJson, renderJson } from '../render/json.js';

const FILE_ACTIONS = { add: 'create', fill: 'create', change: 'update', remove: 'remove' } as const;

export function deployPlanJson(steps: readonly ShownStep[], files: readonly FileChange[] = []): string {
  const rows = inOrder(steps).map(
    ({ kind, name, action, detail, cause, imageCauses, warnings, stranded, losses, plan }) => ({
      kind: PlannedStep_Kind[kind].toLowerCase(),
      name,
      action: PlannedStep_Action[action].toLowerCase(),
      ...(detail === '' ? {} : { detail }),
      ...(cause === PlannedStep_Cause.NO_CAUSE ? {} : { cause: PlannedStep_Cause[cause].toLowerCase() }),
      ...(imageCauses.length === 0
        ? {}
        : { imageCauses: imageCauses.map((one) => PlannedStep_ImageCause[one].toLowerCase()) }),
      ...(warnings.length === 0 ? {} : { warnings }),
      ...(stranded === 0 ? {} : { stranded }),
      ...(losses.length === 0 ? {} : { losses: losses.map((loss) => messageJson(DataLossSchema, loss)) }),
      ...(plan === undefined ? {} : { plan: planJson(plan) }),
    }),
  );
  return renderJson([
    ...rows,
    ...files.map(({ path, action }) => ({ kind: 'file', name: path, action: FILE_ACTIONS[action] })),
  ]);
}

export function planJson(plan: ShownPlan): object {
  return { ...messageJson(PlanServiceResponseSchema, plan), differences: plan.differences };
}
