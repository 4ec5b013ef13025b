import type { Service, ServiceSpec } from '../api/index.js';
import { asByPerson } from '../features/automation/model/index.js';
import { haveSameMeaning } from '../specs/same-meaning.js';

/**
 * The real service behind a masked one, or behind a row. Masked specs look the same when only a hidden value has
 * changed. Only the results of comparisons leave this file.
 */
const REAL = new WeakMap<object, Service>();

export function standingFor<T extends object>(service: Service, shown: T): T {
  REAL.set(shown, REAL.get(service) ?? service);
  return shown;
}

/** Whether the service asks for the same as it did in an earlier row or, without one, in its previous spec. */
export function asksTheSame(shown: Service, earlier?: object): boolean {
  const { spec, previousSpec } = REAL.get(shown) ?? shown;
  return areAlike(spec, earlier === undefined ? previousSpec : REAL.get(earlier)?.spec);
}

function areAlike(one: ServiceSpec | undefined, other: ServiceSpec | undefined): boolean {
  return one !== undefined && other !== undefined && haveSameMeaning(asByPerson(one), asByPerson(other));
}
