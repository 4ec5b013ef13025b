import {
  containerLabelsOf,
  effectiveUpdate,
  UpdateConfig_FailureAction,
  UpdateConfig_UpdateOrder,
  UpdateStatus_UpdateState,
  wrongLabel,
  type Service,
  type TaskSpec,
} from '../../../api/index.js';
import { FIRST_START_LABEL } from './labels.js';

/** The value of {@link FIRST_START_LABEL} for tasks that are probed often, and not stopped, until they are healthy. */
export const PATIENT = 'patient';

/**
 * Validates the label, and returns whether it has an effect. `strict` is the swarm's default, which a Compose project
 * has to ask for.
 */
export function checkFirstStartLabel(value: string): boolean {
  if (value === PATIENT || value === 'strict') return value === PATIENT;
  throw wrongLabel(FIRST_START_LABEL, value, 'must be patient or strict', PATIENT);
}

export function isPatient(spec: TaskSpec | undefined): boolean {
  return containerLabelsOf(spec)[FIRST_START_LABEL] === PATIENT;
}

/** Whether new tasks belong to an update that keeps the old version, or returns to it, if they fail. */
export function hasWayBack({ spec, previousSpec, updateStatus }: Service): boolean {
  const { failureAction, order } = effectiveUpdate(spec?.update);
  const isUpdated = (updateStatus?.state ?? UpdateStatus_UpdateState.UPDATING) === UpdateStatus_UpdateState.UPDATING;
  const returns =
    failureAction === UpdateConfig_FailureAction.ROLLBACK || order === UpdateConfig_UpdateOrder.START_FIRST;
  return previousSpec !== undefined && isUpdated && returns;
}
