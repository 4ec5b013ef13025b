import { stackOf, type Annotations } from '../../../api/index.js';
import { ONE_OFF_OF_LABEL } from './labels.js';

/** What a node announces whose agent starts a one-off command only when its client has attached. */
export const ONE_OFF_ABILITY = 'one-offs';

/** With its suffix, the name must fit into the 63 characters of a service's name. */
const STEM_LENGTH_MAX = 50;

/** How the names of a service's one-off commands begin. Up to eight characters follow. */
export function oneOffPrefix(service: string): string {
  return `${service.slice(0, STEM_LENGTH_MAX)}-run-`;
}

/**
 * The name of the service for which this job runs a one-off command, if it does. Such a job has no stack label, so
 * deployments and revisions do not count it.
 */
export function oneOffOf(annotations: Annotations | undefined): string | undefined {
  const service = annotations?.labels[ONE_OFF_OF_LABEL];
  if (service === undefined || stackOf({ annotations }) !== undefined) return undefined;
  return annotations?.name.startsWith(oneOffPrefix(service)) === true ? service : undefined;
}
