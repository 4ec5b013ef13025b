import { Explain } from '../../api/index.js';
import type { Feature } from '../feature.js';

export const explain: Omit<Feature, 'labels'> = {
  services() {
    const { explainTask, planService, checkService, compareSecret, rebalance } = Explain.method;
    return [
      { service: Explain, reads: [explainTask, planService, checkService, compareSecret], freshChanges: [rebalance] },
    ];
  },
};
