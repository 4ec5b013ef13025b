import { CRON_LABEL, ONE_OFF_OF_LABEL, CRON_OF_LABEL } from '../../specs/labels.js';
import { labelChecks, type Feature } from '../feature.js';
import * as labels from './model/labels.js';

export const jobs: Feature = {
  labels: {
    [CRON_LABEL]: { deploy: 'free', place: 'service', example: '0 3 * * *', loss: 'cron runs may not start' },
    [labels.CRON_ZONE_LABEL]: { deploy: 'free', place: 'service', example: 'Europe/Berlin' },
    [labels.CRON_OVERLAP_LABEL]: { deploy: 'free', place: 'service', example: 'skip' },
    [labels.CRON_TASKS_LABEL]: { deploy: 'free', place: 'service', example: '9' },
    [labels.CRON_DEADLINE_LABEL]: { deploy: 'free', place: 'service', example: '1h30m' },
    [labels.CRON_RUN_LABEL]: { deploy: 'free', place: 'service', example: 'now' },
    [ONE_OFF_OF_LABEL]: { deploy: 'checked', place: 'service' },
    [labels.ONE_OFF_BY_LABEL]: { deploy: 'checked', place: 'service' },
    // Managers write the rest.
    [labels.CRON_SINCE_LABEL]: { deploy: 'free', place: 'service' },
    [CRON_OF_LABEL]: { deploy: 'unchanged', place: 'service' },
    [labels.CRON_STOPPED_LABEL]: { deploy: 'unchanged', place: 'service' },
    [labels.CRON_TIME_LABEL]: { deploy: 'unchanged', place: 'service' },
  },
};

export const { wrongLabel, countOf } = labelChecks(jobs);
