import type { Feature } from '../feature.js';
import { JOIN_FAILURE_LABEL, LOG_FAULT_LABEL } from './model/labels.js';

export const operator: Feature = {
  labels: { [LOG_FAULT_LABEL]: { deploy: 'admin' }, [JOIN_FAILURE_LABEL]: { deploy: 'admin' } },
};
