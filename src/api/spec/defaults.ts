import { create } from '../codec/index.js';
import {
  ContainerSpec_DNSConfigSchema,
  ContainerSpec_PullOptionsSchema,
  PlacementSchema,
  ResourceRequirementsSchema,
  RestartPolicy_RestartCondition,
  RestartPolicySchema,
  UpdateConfig_FailureAction,
  UpdateConfig_UpdateOrder,
  UpdateConfigSchema,
  type RestartPolicy,
  type ServiceSpec,
  type Task,
  type TaskSpec,
  type UpdateConfig,
} from '../messages.js';
import { containerOfSpec } from '../task.js';
import { durationFromMs, msFromDuration } from '../time.js';

/** Defaults for settings that a service omits. Never stored. Source: SwarmKit api/defaults. */
export const SERVICE_DEFAULTS = {
  stopGracePeriodMs: 10_000,
  restartDelayMs: 5_000,
  updateMonitorMs: 5_000,
} as const;

/** The restart policy of a task without one. */
export const DEFAULT_RESTART: RestartPolicy = create(RestartPolicySchema, {
  condition: RestartPolicy_RestartCondition.ANY,
  delay: durationFromMs(SERVICE_DEFAULTS.restartDelayMs),
});

/** Settings of updates and rollbacks for a service without them. */
export const DEFAULT_UPDATE: UpdateConfig = create(UpdateConfigSchema, {
  failureAction: UpdateConfig_FailureAction.PAUSE,
  monitor: durationFromMs(SERVICE_DEFAULTS.updateMonitorMs),
  parallelism: 1n,
  order: UpdateConfig_UpdateOrder.STOP_FIRST,
});

/** The effective restart policy: the given one with its delay filled in, or the default. */
export function effectiveRestart(restart: RestartPolicy | undefined): RestartPolicy {
  if (restart === undefined) return DEFAULT_RESTART;
  return restart.delay === undefined ? { ...restart, delay: DEFAULT_RESTART.delay } : restart;
}

/** The effective update (or rollback) settings: the given ones with the monitor filled in, or the defaults. */
export function effectiveUpdate(update: UpdateConfig | undefined): UpdateConfig {
  if (update === undefined) return DEFAULT_UPDATE;
  return update.monitor === undefined ? { ...update, monitor: DEFAULT_UPDATE.monitor } : update;
}

/** Time that a task may take to stop before it is killed; negative: it is never killed. */
export function stopGraceMs(task: Task): number {
  const period = containerOfSpec(task.spec)?.stopGracePeriod;
  return msFromDuration(period) ?? SERVICE_DEFAULTS.stopGracePeriodMs;
}

/** The spec with all defaults filled in, as `insert_defaults` returns it. Does not change its argument. */
export function withServiceDefaults(spec: ServiceSpec): ServiceSpec {
  return {
    ...spec,
    ...(spec.task === undefined ? {} : { task: withTaskDefaults(spec.task) }),
    update: effectiveUpdate(spec.update),
    rollback: effectiveUpdate(spec.rollback),
  };
}

function withTaskDefaults(task: TaskSpec): TaskSpec {
  const filled: TaskSpec = {
    ...task,
    resources: task.resources ?? create(ResourceRequirementsSchema),
    restart: effectiveRestart(task.restart),
    placement: task.placement ?? create(PlacementSchema),
  };
  if (task.runtime.case !== 'container') return filled;
  const container = task.runtime.value;
  return {
    ...filled,
    runtime: {
      case: 'container',
      value: {
        ...container,
        stopGracePeriod: container.stopGracePeriod ?? durationFromMs(SERVICE_DEFAULTS.stopGracePeriodMs),
        pullOptions: container.pullOptions ?? create(ContainerSpec_PullOptionsSchema),
        dnsConfig: container.dnsConfig ?? create(ContainerSpec_DNSConfigSchema),
      },
    },
  };
}
