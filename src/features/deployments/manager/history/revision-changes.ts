import { nameOf, type Service } from '../../../../api/index.js';
import { specChanges, type Change } from '../../../explain/manager/index.js';
import type { Names } from '../../../secret-versions/manager/index.js';
import { servicesIn, type StackRevision } from '../../../stacks/model/index.js';
import { asInRevision } from './stack-revision.js';

/** A service as it is in two revisions. `before` or `after` is undefined if that revision lacks the service. */
export interface ServicePair {
  readonly name: string;
  readonly before: Service | undefined;
  readonly after: Service | undefined;
}

/** Pairs the services of two revisions by name. Services that only `before` has come last. */
export function servicePairs(before: StackRevision, after: StackRevision): readonly ServicePair[] {
  const old = byName(before);
  const now = byName(after);
  const names = new Set([...now.keys(), ...old.keys()]);
  return [...names].map((name) => ({ name, before: old.get(name), after: now.get(name) }));
}

/** Lists the differences between two versions of a service. Only the fields that a revision stores are compared. */
export function serviceChanges(names: Names, before: Service, after: Service, showValues = false): readonly Change[] {
  const networkName = (id: string): string => names.get('network', id)?.spec?.annotations?.name ?? '(removed)';
  return specChanges(asInRevision(names, before).spec, asInRevision(names, after).spec, { showValues, networkName });
}

function byName(revision: StackRevision): ReadonlyMap<string, Service> {
  return new Map(servicesIn(revision).map((service) => [nameOf(service), service]));
}
