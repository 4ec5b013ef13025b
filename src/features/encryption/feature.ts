import type { Feature } from '../feature.js';
import { NETWORK_OPTIONS_LABEL } from './model/labels.js';

export const encryption: Feature = {
  labels: { [NETWORK_OPTIONS_LABEL]: { deploy: 'admin' } },
};
