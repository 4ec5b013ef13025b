import { withLabels, type ServiceSpec } from '../../../api/index.js';
import { asByPerson } from '../../automation/model/index.js';
import { haveSameMeaning } from '../../../specs/same-meaning.js';
import { CRON_RUN_LABEL } from '../../jobs/model/labels.js';
import { STACK_ROLLBACK_LABEL } from '../../stacks/model/index.js';

/** Labels that are requests. A manager that does not know them stores them, and then they mean nothing. */
export const REQUEST_LABELS = [CRON_RUN_LABEL, STACK_ROLLBACK_LABEL] as const;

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
