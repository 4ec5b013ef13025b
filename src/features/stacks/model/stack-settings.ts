import { stackOf, unlessWrong, type Service, type ServiceSpec } from '../../../api/index.js';
import { countOf, wrongLabel } from '../feature.js';
import { STACK_ON_FAILURE_LABEL, STACK_REVISIONS_LABEL, STACK_ROLLBACK_LABEL } from './labels.js';

const REVISIONS_MAX = 100;

/** Number of revisions to keep if no label gives one. */
const REVISIONS_DEFAULT = 10;

const LABELS = [STACK_REVISIONS_LABEL, STACK_ON_FAILURE_LABEL, STACK_ROLLBACK_LABEL];

/** The values of {@link STACK_ON_FAILURE_LABEL}. */
const ROLLBACK = 'rollback';
export const PAUSE = 'pause';

export interface StackSettings {
  /** Number of revisions to keep. */
  readonly kept: number;
  /** Whether every failed update rolls its deployment back, also one that the docker command has made. */
  readonly goesBack: boolean;
}

/** The settings of a stack that swarmctl has deployed, if its services ask for no others. */
export const DEPLOYED_SETTINGS: StackSettings = { kept: REVISIONS_DEFAULT, goesBack: false };

/** What one service requests for its stack. @throws SwarmError that names the label. */
export function requestedStackSettings(spec: ServiceSpec | undefined): StackSettings | undefined {
  const labels = spec?.annotations?.labels ?? {};
  const first = LABELS.find((label) => labels[label] !== undefined);
  if (first === undefined) return undefined;
  if (stackOf(spec) === undefined) {
    throw wrongLabel(first, labels[first] ?? '', 'the service belongs to no stack: docker stack deploy makes stacks');
  }
  const onFailure = labels[STACK_ON_FAILURE_LABEL];
  if (onFailure !== undefined && onFailure !== ROLLBACK && onFailure !== PAUSE) {
    throw wrongLabel(STACK_ON_FAILURE_LABEL, onFailure, 'must be rollback or pause, or be left out');
  }
  const kept = labels[STACK_REVISIONS_LABEL] ?? String(REVISIONS_DEFAULT);
  return { kept: countOf(STACK_REVISIONS_LABEL, kept, 1, REVISIONS_MAX), goesBack: onFailure === ROLLBACK };
}

/** Whether a failed deployment that changes this service is left as it is. */
export function pausesOnFailure({ spec }: Service): boolean {
  return spec?.annotations?.labels[STACK_ON_FAILURE_LABEL] === PAUSE;
}

/** What the services of a stack request together; undefined if they request nothing. */
export function stackSettings(services: readonly Service[]): StackSettings | undefined {
  // A manager that does not know a label may have accepted an invalid one.
  const requests = services.flatMap(({ spec }) => unlessWrong(() => requestedStackSettings(spec)) ?? []);
  if (requests.length === 0) return undefined;
  return { kept: Math.max(...requests.map(({ kept }) => kept)), goesBack: requests.some(({ goesBack }) => goesBack) };
}
