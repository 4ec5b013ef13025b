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
    [RESTART_LABEL]: { deploy: 'free', place: 'service', check: checkRestartLabel },
    [WAITS_LABEL]: { deploy: 'admin' },
  },
};
