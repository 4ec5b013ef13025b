import {
  create,
  parseConstraints,
  PlacementPreferenceSchema,
  PlacementSchema,
  type Placement,
  type PlacementPreference,
  type ServiceSpec,
} from '../../../api/index.js';
import { errorText } from '../../../base/index.js';
import { badValue, UsageError } from '../usage-error.js';
import { parseCount } from '../values/amounts.js';
import { editedList } from '../values/edited-list.js';
import type { ServiceFlags } from './flags.js';

/** Valid spread preferences. SwarmKit's scheduler ignores others. */
const SPREAD = /^spread=((?:node|engine)\.labels\..+)$/;

/** Applies the flags to the placement. */
export function placementOf(
  spec: ServiceSpec,
  present: Placement | undefined,
  flags: ServiceFlags,
): Placement | undefined {
  const { constraint, constraintAdd, constraintRm, placementPref, placementPrefAdd, placementPrefRm } = flags;
  const { replicasMaxPerNode } = flags;
  const setting = [constraint, constraintAdd, placementPref, placementPrefAdd, replicasMaxPerNode];
  if (present === undefined && setting.every((flag) => flag === undefined)) return undefined;
  const placement = present ?? create(PlacementSchema);
  if (replicasMaxPerNode !== undefined && spec.mode.case !== 'replicated') {
    throw new UsageError('--replicas-max-per-node: only a replicated service has replicas');
  }
  for (const expression of constraint ?? []) checkConstraint('--constraint', expression);
  for (const expression of constraintAdd ?? []) checkConstraint('--constraint-add', expression);
  return {
    ...placement,
    constraints: editedList(
      constraint ?? placement.constraints,
      constraintKey,
      constraintAdd,
      constraintRm?.map(constraintKey),
    ),
    preferences: editedList(
      placementPref?.map((text) => preference('--placement-pref', text)) ?? placement.preferences,
      preferenceText,
      placementPrefAdd?.map((text) => preference('--placement-pref-add', text)),
      placementPrefRm,
    ),
    maxReplicas:
      replicasMaxPerNode === undefined
        ? placement.maxReplicas
        : parseCount('--replicas-max-per-node', replicasMaxPerNode),
  };
}

/** A constraint without the blanks around its operator, which mean nothing. */
export function constraintKey(expression: string): string {
  return expression.trim().replace(/\s*([=!]=)\s*/, '$1');
}

export function preferenceText({ Preference }: PlacementPreference): string {
  return `spread=${Preference.value?.spreadDescriptor}`;
}

function checkConstraint(flag: string, expression: string): void {
  try {
    parseConstraints([expression]);
  } catch (error) {
    throw badValue(flag, expression, `${errorText(error)}; write key==value or key!=value`);
  }
}

function preference(flag: string, text: string): PlacementPreference {
  const spreadDescriptor = SPREAD.exec(text)?.[1];
  if (spreadDescriptor === undefined) {
    throw badValue(flag, text, 'write spread=node.labels.NAME or spread=engine.labels.NAME');
  }
  return create(PlacementPreferenceSchema, { Preference: { case: 'spread', value: { spreadDescriptor } } });
}
