import { DRAIN_LABEL, MOVE_LABEL, MOVE_REASON_LABEL } from '../../specs/labels.js';
import type { Feature } from '../feature.js';
import { MOVE_ORDER_LABEL, REBALANCE_LABEL } from './model/index.js';

export const rebalance: Feature = {
  labels: {
    [REBALANCE_LABEL]: { deploy: 'free', place: 'service', example: 'on-join' },
    [MOVE_ORDER_LABEL]: { deploy: 'free', place: 'service', example: 'start-first' },
    [DRAIN_LABEL]: { deploy: 'admin' },
    [MOVE_LABEL]: { deploy: 'admin' },
    [MOVE_REASON_LABEL]: { deploy: 'admin' },
  },
};
