import { UpdateStatus_UpdateState, type Service, type ServiceSpec } from './messages.js';

const { UPDATING, PAUSED, ROLLBACK_STARTED, ROLLBACK_PAUSED, ROLLBACK_COMPLETED } = UpdateStatus_UpdateState;

/** Whether the service's tasks run to completion instead of forever. */
export function isJob({ spec }: Pick<Service, 'spec'>): boolean {
  return spec?.mode.case === 'replicatedJob' || spec?.mode.case === 'globalJob';
}

/** Whether an update or a rollback is in progress. */
export function isUpdating({ updateStatus }: Service): boolean {
  return updateStatus?.state === UPDATING || updateStatus?.state === ROLLBACK_STARTED;
}

/** Whether an update or a rollback waits for a correction. */
export function isPaused({ updateStatus }: Service): boolean {
  return updateStatus?.state === PAUSED || updateStatus?.state === ROLLBACK_PAUSED;
}

export function hasRolledItselfBack(service: Service): boolean {
  // A rollback by a user leaves a previous spec, to which the service can return.
  return service.previousSpec === undefined && isLastUpdateRollback(service);
}

/** Whether the service's last update is a rollback, by itself or by a user, which may be unfinished. */
export function isLastUpdateRollback({ updateStatus }: Service): boolean {
  const state = updateStatus?.state;
  return state === ROLLBACK_STARTED || state === ROLLBACK_PAUSED || state === ROLLBACK_COMPLETED;
}

export const NAMESPACE_LABEL = 'com.docker.stack.namespace';

/** Holds the image of a service as the stack file named it. The docker command writes it. */
export const IMAGE_LABEL = 'com.docker.stack.image';

/** A digest of what that image was built from. It lacks our prefix, under which leaders refuse unknown labels. */
export const INPUTS_LABEL = `${IMAGE_LABEL}.inputs`;

/** Digests of single inputs of that build, from which a later plan tells which of them have changed. */
export const INPUT_PARTS_LABEL = `${IMAGE_LABEL}.input-parts`;

export function stackOf(spec: Pick<ServiceSpec, 'annotations'> | undefined): string | undefined {
  return spec?.annotations?.labels[NAMESPACE_LABEL];
}

/** The name of a service, or of any other object with a spec; empty if it has none. */
export function nameOf({ spec }: { readonly spec?: Pick<ServiceSpec, 'annotations'> | undefined }): string {
  return spec?.annotations?.name ?? '';
}
