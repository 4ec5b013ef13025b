import { Explain } from '../../api/index.js';
import type { Feature } from '../feature.js';

export const explain: Omit<Feature, 'labels'> = {
  services() {
    const { explainTask, planService, compareSecret, rebalance } = Explain.method;
    return [{ service: Explain, reads: [explainTask, planService, compareSecret], freshChanges: [rebalance] }];
  },
};
