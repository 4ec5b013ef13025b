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
import type { ServiceFlags } from './flags.js';

/** Valid spread preferences. SwarmKit's scheduler ignores others. */
const SPREAD = /^spread=((?:node|engine)\.labels\..+)$/;

/** Applies the flags to the placement. */
export function placementOf(
  spec: ServiceSpec,
  present: Placement | undefined,
  { constraint, placementPref, replicasMaxPerNode }: ServiceFlags,
): Placement | undefined {
  if ([constraint, placementPref, replicasMaxPerNode].every((flag) => flag === undefined)) return present;
  const placement = present ?? create(PlacementSchema);
  if (replicasMaxPerNode !== undefined && spec.mode.case !== 'replicated') {
    throw new UsageError('--replicas-max-per-node: only a replicated service has replicas');
  }
  for (const expression of constraint ?? []) checkConstraint(expression);
  return {
    ...placement,
    constraints: constraint === undefined ? placement.constraints : [...constraint],
    preferences: placementPref === undefined ? placement.preferences : placementPref.map(preference),
    maxReplicas:
      replicasMaxPerNode === undefined
        ? placement.maxReplicas
        : parseCount('--replicas-max-per-node', replicasMaxPerNode),
  };
}

function checkConstraint(expression: string): void {
  try {
    parseConstraints([expression]);
  } catch (error) {
    throw badValue('--constraint', expression, `${errorText(error)}; write key==value or key!=value`);
  }
}

function preference(text: string): PlacementPreference {
  const spreadDescriptor = SPREAD.exec(text)?.[1];
  if (spreadDescriptor === undefined) {
    throw badValue('--placement-pref', text, 'write spread=node.labels.NAME or spread=engine.labels.NAME');
  }
  return create(PlacementPreferenceSchema, { Preference: { case: 'spread', value: { spreadDescriptor } } });
}
