import { PREVIEW_LABEL } from '../../specs/labels.js';
import { labelChecks, type Feature } from '../feature.js';
import * as labels from './model/labels.js';

export const stacks: Feature = {
  labels: {
    [labels.STACK_REVISIONS_LABEL]: { deploy: 'free', place: 'service', example: '10' },
    [labels.STACK_ON_FAILURE_LABEL]: {
      deploy: 'free',
      place: 'service',
      example: 'rollback',
      loss: 'a failed deployment may not be rolled back',
    },
    [labels.STACK_ROLLBACK_LABEL]: { deploy: 'checked', place: 'service', example: '4' },
    [PREVIEW_LABEL]: { deploy: 'free', place: 'container' },
    // Managers write the rest.
    [labels.STACK_FROM_LABEL]: { deploy: 'admin' },
    [labels.STACK_NUMBER_LABEL]: { deploy: 'admin' },
    [labels.STACK_STATE_LABEL]: { deploy: 'admin' },
    [labels.STACK_UNPROVEN_LABEL]: { deploy: 'admin' },
  },
};

export const { wrongLabel, countOf } = labelChecks(stacks);
