import { Settings } from '../../api/index.js';
import type { Feature } from '../feature.js';
import { ALERTS_LABEL } from './model/index.js';

export const alerts: Feature = {
  labels: {
    [ALERTS_LABEL]: { deploy: 'free', place: 'service', example: 'off' },
  },
  services: () => [{ service: Settings, reads: [Settings.method.listAlerts] }],
};
