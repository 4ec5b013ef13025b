import { createHash } from 'node:crypto';

import {
  containerOfSpec,
  UpdateStatus_UpdateState,
  VariableState,
  type Service,
  type StackVariable,
  type VariableUse,
} from '../../../api/index.js';
import { cached, cutAt } from '../../../base/index.js';
import { withPlainBraces } from '../../../specs/template-braces.js';
import { keyOf } from './variables.js';

/** 96 bits tell values apart, and keep the record small. */
const DIGEST_LENGTH = 16;

/** Stands for the services of a variable that only the project itself reads, as in the name of a volume. */
export const WHOLE_PROJECT = '';

/** The variables of a container, by name. */
export type Environment = ReadonlyMap<string, string>;

const byKey = cached((uses: readonly VariableUse[]) => new Map(uses.map((use) => [keyOf(use), use])));

/** Undefined if nothing reads it. A new variable for an env file has the use of that file. */
export function useOf(uses: readonly VariableUse[], { file, name }: Pick<StackVariable, 'file' | 'name'>) {
  const use = byKey(uses).get(keyOf({ file, name })) ?? byKey(uses).get(keyOf({ file, name: '' }));
  return use?.services.length ? use : undefined;
}

/**
 * A digest of a value and of where it occurs in the environments of the services that read it. A deployment records
 * this for the project, and {@link stateOf} computes it for the current specs. They differ after a rollback, or after a
 * deployment that has left out a service.
 */
export function fingerprintOf(
  variable: StackVariable,
  environments: readonly Environment[],
): Pick<VariableUse, 'digest' | 'hasOtherPlaces'> {
  const places = environments.map((environment) => placesIn(environment, variable));
  const hash = createHash('sha256').update(JSON.stringify([variable.value, places]));
  return {
    digest: hash.digest('base64').slice(0, DIGEST_LENGTH),
    hasOtherPlaces: places.some(({ length }) => length === 0),
  };
}

/** A stack as it is now, and what its last deployment has recorded. */
export interface DeployedStack {
  readonly uses: readonly VariableUse[] | undefined;
  readonly serviceOf: (name: string) => Service | undefined;
  /** Whether a rollback or a single update has followed that deployment. */
  readonly isChangedSince: boolean;
}

/** Whether the services have the stored value. */
export function stateOf(variable: StackVariable, { uses, serviceOf, isChangedSince }: DeployedStack): VariableState {
  if (uses === undefined) return VariableState.UNKNOWN;
  const use = useOf(uses, variable);
  if (use === undefined) return VariableState.UNUSED;
  if (use.isUncertain) return VariableState.UNKNOWN;
  const names = use.services.filter((name) => name !== WHOLE_PROJECT);
  const services = names.flatMap((name) => serviceOf(name) ?? []);
  const isCurrent = fingerprintOf(variable, services.map(environmentOf)).digest === use.digest;
  if (!isCurrent) return VariableState.NOT_DEPLOYED;
  const { UPDATING, PAUSED, ROLLBACK_STARTED, ROLLBACK_PAUSED, ROLLBACK_COMPLETED } = UpdateStatus_UpdateState;
  const hasUpdate = (...states: UpdateStatus_UpdateState[]): boolean =>
    services.some(({ updateStatus }) => updateStatus !== undefined && states.includes(updateStatus.state));
  if (use.hasOtherPlaces && (isChangedSince || hasUpdate(ROLLBACK_STARTED, ROLLBACK_PAUSED, ROLLBACK_COMPLETED))) {
    return VariableState.UNKNOWN;
  }
  return hasUpdate(UPDATING, PAUSED) ? VariableState.UPDATING : VariableState.DEPLOYED;
}

const environmentOf = cached(({ spec }: Service): Environment => {
  const entries = (containerOfSpec(spec?.task)?.env ?? []).map((entry) => cutAt(entry, '='));
  return new Map(entries.map(([name, value = '']) => [name, withPlainBraces(value)]));
});

/**
 * Where a value occurs in an environment. If the variable of its own name has it, only that counts, because a short
 * value occurs in others by chance.
 */
function placesIn(environment: Environment, { name, value }: StackVariable): readonly string[] {
  if (environment.get(name) === value) return [name];
  const holders = value === '' ? [] : [...environment].filter(([, text]) => text.includes(value));
  return holders.map((entry) => entry.join('=')).sort();
}
