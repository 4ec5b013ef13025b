import { HIDDEN, type PlanServiceResponse } from '../../../api/index.js';
import { describeChanges, type Change } from './changes.js';
import { maskedValue, withoutSettings } from './shown-values.js';
import { pathOf, valueOf } from './spec-diff.js';

/** A plan that may be printed. Its `changes` keep their fields and the shape of their values, for programs. */
export interface ShownPlan extends PlanServiceResponse {
  readonly differences: readonly Change[];
}

/** Masks a plan for printing. The leader answers with the real values, so every client must call this. */
export function shownPlan(plan: PlanServiceResponse, showValues = false): ShownPlan {
  const differences = describeChanges(plan.changes, { showValues, networkName: (id) => plan.networkNames[id] });
  if (showValues) return { ...plan, differences };
  const changes = plan.changes.map((change) => ({
    ...change,
    before: maskedJson(change.field, change.before),
    after: maskedJson(change.field, change.after),
  }));
  const refusals = plan.refusals.map((verdict) => ({ ...verdict, reason: withoutSettings(verdict.reason) }));
  return { ...plan, changes, refusals, differences };
}

function maskedJson(field: string, json: string): string {
  const value = valueOf(json);
  return value === undefined || json === HIDDEN ? json : JSON.stringify(maskedValue(pathOf(field), value));
}
