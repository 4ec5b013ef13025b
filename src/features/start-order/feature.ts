import { RUN_ONCE_ABILITY } from '../../specs/abilities.js';
import type { Feature } from '../feature.js';
import { AFTER_LABEL, checkRestartLabel, parseAfter, RESTART_LABEL, WAITS_LABEL } from './model/index.js';

export const startOrder: Feature = {
  labels: {
    [AFTER_LABEL]: {
      deploy: 'free',
      place: 'service',
      check: (value) => parseAfter(value).length > 0,
      loss: 'new tasks start without waiting',
    },
    [RESTART_LABEL]: {
      deploy: 'free',
      place: 'service',
      check: checkRestartLabel,
      loss: 'tasks that have completed are restarted',
      ability: RUN_ONCE_ABILITY,
    },
    [WAITS_LABEL]: { deploy: 'admin' },
  },
};
