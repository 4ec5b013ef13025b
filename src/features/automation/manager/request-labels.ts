import type { ServiceSpec } from '../../../api/index.js';
import { asByPerson, withLabels } from '../model/index.js';
import { REQUEST_LABELS } from './labels.js';
import { haveSameMeaning } from './same-meaning.js';

const NO_REQUESTS = Object.fromEntries(REQUEST_LABELS.map((label) => [label, undefined]));

/** The spec that stays if an update only adds or removes labels that are requests; else undefined. */
export function keptByRequest(
  requested: ServiceSpec,
  prepared: ServiceSpec,
  stored: ServiceSpec,
): ServiceSpec | undefined {
  if (!hasRequest(requested) && !hasRequest(stored)) return undefined;
  const plain = withLabels(asByPerson(stored), NO_REQUESTS);
  if (!haveSameMeaning(prepared, plain)) return undefined;
  return hasRequest(stored) ? plain : stored;
}

function hasRequest({ annotations }: ServiceSpec): boolean {
  return REQUEST_LABELS.some((label) => annotations?.labels[label] !== undefined);
}
