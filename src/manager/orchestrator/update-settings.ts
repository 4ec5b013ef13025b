import {
  effectiveUpdate,
  msFromDuration,
  UpdateStatus_UpdateState,
  type Service,
  type UpdateConfig_FailureAction,
} from '../../api/index.js';
import { memberOf } from '../../specs/members.js';

/** If the delay is not shorter than the monitoring time, monitoring lasts this much longer. Source: SwarmKit. */
const MONITOR_EXTENSION_MS = 1_000;

export interface UpdateSettings {
  /** Number of slots that are replaced at the same time. */
  readonly parallelism: number;
  /** Pause after a slot before the next one takes its turn. */
  readonly delayMs: number;
  /** How long a new task must run to count as good, while slots are still being replaced. */
  readonly monitorMs: number;
  /** The same after the last replacement. The update waits this long before it completes. Longer than the delay. */
  readonly lastMonitorMs: number;
  readonly failureAction: UpdateConfig_FailureAction;
  /** Share of failed slots above which the failure action is taken. */
  readonly failureRatioMax: number;
}

/** Settings of the service's current update, which may be a rollback. */
export function updateSettings(service: Service, dirtySlots: number): UpdateSettings {
  const config = effectiveUpdate(isRollingBack(service) ? service.spec?.rollback : service.spec?.update);
  const delayMs = msFromDuration(config.delay) ?? 0;
  const monitorMs = msFromDuration(config.monitor) ?? 0;
  // Members prepare their new tasks together. The rule for replicated groups then lets one after the other take over.
  const isUnlimited = config.parallelism === 0n || memberOf(service) !== undefined;
  return {
    parallelism: isUnlimited ? dirtySlots : Number(config.parallelism),
    delayMs,
    monitorMs,
    lastMonitorMs: delayMs >= monitorMs ? delayMs + MONITOR_EXTENSION_MS : monitorMs,
    failureAction: config.failureAction,
    failureRatioMax: config.maxFailureRatio,
  };
}

export function isRollingBack(service: Service): boolean {
  return service.updateStatus?.state === UpdateStatus_UpdateState.ROLLBACK_STARTED;
}
