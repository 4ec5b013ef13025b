import {
  create,
  RestartPolicy_RestartCondition,
  RestartPolicySchema,
  UpdateConfig_FailureAction,
  UpdateConfig_UpdateOrder,
  UpdateConfigSchema,
  type RestartPolicy,
  type UpdateConfig,
} from '../../../api/index.js';
import { parseCount, parseRatio } from '../values/amounts.js';
import { parseChoice } from '../values/choice.js';
import { parseDuration } from '../values/duration.js';
import type { ServiceFlags } from './flags.js';

const CONDITIONS = {
  none: RestartPolicy_RestartCondition.NONE,
  failure: RestartPolicy_RestartCondition.ON_FAILURE,
  any: RestartPolicy_RestartCondition.ANY,
};

const ACTIONS = {
  pause: UpdateConfig_FailureAction.PAUSE,
  continue: UpdateConfig_FailureAction.CONTINUE,
  rollback: UpdateConfig_FailureAction.ROLLBACK,
};

const ROLLBACK_ACTIONS = { pause: ACTIONS.pause, continue: ACTIONS.continue };

const ORDERS = {
  'stop-first': UpdateConfig_UpdateOrder.STOP_FIRST,
  'start-first': UpdateConfig_UpdateOrder.START_FIRST,
};

/** The flags of an update or of a rollback. */
interface UpdateFlags {
  readonly parallelism: string | undefined;
  readonly delay: string | undefined;
  readonly onFailure: string | undefined;
  readonly order: string | undefined;
  readonly monitor: string | undefined;
  readonly maxFailureRatio: string | undefined;
}

/** Applies the flags to the restart policy. */
export function restartOf(present: RestartPolicy | undefined, flags: ServiceFlags): RestartPolicy | undefined {
  const { restartCondition, restartDelay, restartMaxAttempts, restartWindow } = flags;
  if ([restartCondition, restartDelay, restartMaxAttempts, restartWindow].every((flag) => flag === undefined)) {
    return present;
  }
  return {
    ...(present ?? create(RestartPolicySchema, { condition: CONDITIONS.any })),
    ...(restartCondition === undefined
      ? {}
      : { condition: parseChoice('--restart-condition', restartCondition, CONDITIONS) }),
    ...(restartDelay === undefined ? {} : { delay: parseDuration('--restart-delay', restartDelay) }),
    ...(restartMaxAttempts === undefined
      ? {}
      : { maxAttempts: parseCount('--restart-max-attempts', restartMaxAttempts) }),
    ...(restartWindow === undefined ? {} : { window: parseDuration('--restart-window', restartWindow) }),
  };
}

/** Applies the flags to the update config. */
export function updateOf(present: UpdateConfig | undefined, flags: ServiceFlags): UpdateConfig | undefined {
  return configOf('--update', present, ACTIONS, {
    parallelism: flags.updateParallelism,
    delay: flags.updateDelay,
    onFailure: flags.updateOnFailure,
    order: flags.updateOrder,
    monitor: flags.updateMonitor,
    maxFailureRatio: flags.updateMaxFailureRatio,
  });
}

/** Applies the flags to the rollback config. */
export function rollbackOf(present: UpdateConfig | undefined, flags: ServiceFlags): UpdateConfig | undefined {
  return configOf('--rollback', present, ROLLBACK_ACTIONS, {
    parallelism: flags.rollbackParallelism,
    delay: flags.rollbackDelay,
    onFailure: flags.rollbackOnFailure,
    order: flags.rollbackOrder,
    monitor: flags.rollbackMonitor,
    maxFailureRatio: flags.rollbackMaxFailureRatio,
  });
}

/** A new config replaces one task at a time, as a service without a config does. */
function configOf(
  prefix: string,
  present: UpdateConfig | undefined,
  actions: Readonly<Record<string, UpdateConfig_FailureAction>>,
  flags: UpdateFlags,
): UpdateConfig | undefined {
  if (Object.values(flags).every((flag) => flag === undefined)) return present;
  const { parallelism, delay, onFailure, order, monitor, maxFailureRatio } = flags;
  return {
    ...(present ?? create(UpdateConfigSchema, { parallelism: 1n })),
    ...(parallelism === undefined ? {} : { parallelism: parseCount(`${prefix}-parallelism`, parallelism) }),
    ...(delay === undefined ? {} : { delay: parseDuration(`${prefix}-delay`, delay) }),
    ...(onFailure === undefined ? {} : { failureAction: parseChoice(`${prefix}-on-failure`, onFailure, actions) }),
    ...(order === undefined ? {} : { order: parseChoice(`${prefix}-order`, order, ORDERS) }),
    ...(monitor === undefined ? {} : { monitor: parseDuration(`${prefix}-monitor`, monitor) }),
    ...(maxFailureRatio === undefined
      ? {}
      : { maxFailureRatio: parseRatio(`${prefix}-max-failure-ratio`, maxFailureRatio) }),
  };
}
