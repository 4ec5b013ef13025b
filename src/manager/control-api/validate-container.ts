import type { Duration } from '@bufbuild/protobuf/wkt';

import {
  clashOfMounts,
  parseImageReference,
  type ContainerSpec,
  type HealthConfig,
  type Mount,
} from '../../api/index.js';
import { invalid, isSwarmError } from '../../base/index.js';
import { validDurationNs } from './validate-duration.js';

/** Shortest duration in a health check: 1 ms. 0 is allowed and means inherit. Source: SwarmKit. */
const HEALTH_DURATION_MIN_NS = 1_000_000n;

/** Checks a container spec, except its templates. */
export function validateContainer(container: ContainerSpec): void {
  validateImage(container.image);
  validateMounts(container.mounts);
  if (container.healthcheck !== undefined) validateHealthcheck(container.healthcheck);
}

function validateImage(image: string): void {
  if (image === '') throw invalid('ContainerSpec: image reference must be provided');
  try {
    parseImageReference(image);
  } catch (error) {
    if (!isSwarmError(error)) throw error;
    throw invalid(`ContainerSpec: ${JSON.stringify(image)} is not a valid repository/tag`);
  }
}

function validateMounts(mounts: readonly Mount[]): void {
  const clash = clashOfMounts(mounts);
  if (clash !== undefined) throw invalid(clash);
}

function validateHealthcheck(health: HealthConfig): void {
  validateHealthDuration('Interval', health.interval);
  validateHealthDuration('Timeout', health.timeout);
  validateHealthDuration('StartPeriod', health.startPeriod);
  validateHealthDuration('StartInterval', health.startInterval);
  if (health.retries < 0) throw invalid('ContainerSpec: Retries in HealthConfig cannot be negative');
}

function validateHealthDuration(name: string, duration: Duration | undefined): void {
  if (duration === undefined) return;
  const ns = validDurationNs(`HealthConfig.${name}`, duration);
  if (ns !== 0n && ns < HEALTH_DURATION_MIN_NS) {
    throw invalid(`ContainerSpec: ${name} in HealthConfig cannot be less than 1ms`);
  }
}
