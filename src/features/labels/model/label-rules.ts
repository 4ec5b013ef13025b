import { containerLabelsOf, type ServiceSpec } from '../../../api/index.js';
import { invalid } from '../../../base/index.js';
import type { Label } from '../../feature.js';
import { LABELS } from './list.js';

/** A label that managers check when a service is written. */
export type LabelRule = Label & Required<Pick<Label, 'place' | 'check'>> & { readonly label: string };

export const LABEL_RULES: readonly LabelRule[] = [...LABELS].flatMap(
  ([label, { place = 'service', check, ...rest }]) => (check === undefined ? [] : { ...rest, label, place, check }),
);

/** How users give a label its place. */
export const LABEL_PLACES = {
  service: 'on the service, with deploy.labels in a stack file or --label',
  container: 'on the container, with labels (not deploy.labels) in a stack file or --container-label',
} as const;

/**
 * Whether the spec asks for something with the rule's label. A copy in the other place does no harm: stack files often
 * share one block of labels.
 * @throws InvalidArgument for a wrong value or place.
 */
export function usesLabel({ label, place, check }: LabelRule, spec: ServiceSpec | undefined): boolean {
  if (spec === undefined) return false;
  const ofService = spec.annotations?.labels[label];
  const ofContainer = containerLabelsOf(spec.task)[label];
  const [value, misplaced] = place === 'service' ? [ofService, ofContainer] : [ofContainer, ofService];
  if (misplaced !== undefined && misplaced !== value) {
    throw invalid(`label ${label} is in the wrong place: put it ${LABEL_PLACES[place]}`);
  }
  return value !== undefined && check(value, spec) !== false;
}
