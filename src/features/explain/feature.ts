import { Explain } from '../../api/index.js';
import type { Feature } from '../feature.js';
import { PLAN_LABEL } from './model/index.js';

export const explain: Feature = {
  labels: {
    [PLAN_LABEL]: { deploy: 'free', place: 'service', example: 'true' },
  },
  services() {
    const { explainTask, planService, compareSecret, rebalance } = Explain.method;
    return [{ service: Explain, reads: [explainTask, planService, compareSecret], freshChanges: [rebalance] }];
  },
};
