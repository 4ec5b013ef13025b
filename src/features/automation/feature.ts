import type { Feature } from '../feature.js';
import * as labels from './model/labels.js';

export const automation: Feature = {
  labels: {
    [labels.HOLD_LABEL]: { deploy: 'admin' },
    [labels.AUTO_LABEL]: { deploy: 'free', place: 'service' },
  },
};
