import type { Feature } from '../feature.js';
import * as model from './model/index.js';

export const automation: Feature = {
  labels: {
    [model.CRON_LABEL]: { deploy: 'free', place: 'service', example: '0 3 * * *', loss: 'cron runs may not start' },
    [model.CRON_ZONE_LABEL]: { deploy: 'free', place: 'service', example: 'Europe/Berlin' },
    [model.CRON_OVERLAP_LABEL]: { deploy: 'free', place: 'service', example: 'skip' },
    [model.CRON_TASKS_LABEL]: { deploy: 'free', place: 'service', example: '9' },
    [model.CRON_DEADLINE_LABEL]: { deploy: 'free', place: 'service', example: '1h30m' },
    [model.CRON_RUN_LABEL]: { deploy: 'free', place: 'service', example: 'now' },
    [model.STACK_REVISIONS_LABEL]: { deploy: 'free', place: 'service', example: '10' },
    [model.STACK_ON_FAILURE_LABEL]: {
      deploy: 'free',
      place: 'service',
      example: 'rollback',
      loss: 'a failed deployment may not be rolled back',
    },
    [model.STACK_ROLLBACK_LABEL]: { deploy: 'checked', place: 'service', example: '4' },
    [model.VERSIONS_LABEL]: { deploy: 'checked', example: '3' },
    [model.ONE_OFF_OF_LABEL]: { deploy: 'checked', place: 'service' },
    [model.ONE_OFF_BY_LABEL]: { deploy: 'checked', place: 'service' },
    [model.HOLD_LABEL]: { deploy: 'admin' },
    // Managers write the rest. Clients may send back those that concern only the object itself.
    [model.AUTO_LABEL]: { deploy: 'free', place: 'service' },
    [model.CRON_SINCE_LABEL]: { deploy: 'free', place: 'service' },
    [model.FALLBACK_LABEL]: { deploy: 'free', place: 'service' },
    [model.IGNORED_LABEL]: { deploy: 'free' },
    [model.CRON_OF_LABEL]: { deploy: 'unchanged', place: 'service' },
    [model.CRON_STOPPED_LABEL]: { deploy: 'unchanged', place: 'service' },
    [model.CRON_TIME_LABEL]: { deploy: 'unchanged', place: 'service' },
    [model.VERSION_LABEL]: { deploy: 'unchanged' },
    [model.VERSION_OF_LABEL]: { deploy: 'unchanged' },
    [model.STACK_FROM_LABEL]: { deploy: 'admin' },
    [model.STACK_NUMBER_LABEL]: { deploy: 'admin' },
    [model.STACK_STATE_LABEL]: { deploy: 'admin' },
    [model.STACK_UNPROVEN_LABEL]: { deploy: 'admin' },
  },
};
