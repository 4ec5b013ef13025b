import { Data, VolumeChecks, parseSwitch } from '../../api/index.js';
import type { Feature } from '../feature.js';
import { checkDataLabel, DATA_LABEL, DATA_MOVE_LABEL, DATA_SHARED_LABEL, IMAGE_VOLUME_LABEL } from './model/index.js';

export const data: Feature = {
  labels: {
    [DATA_LABEL]: {
      deploy: 'free',
      place: 'service',
      check: checkDataLabel,
      loss: 'tasks may start without their data after a deployment, or if the replicas have volumes on several nodes',
    },
    [DATA_SHARED_LABEL]: { deploy: 'free', place: 'service', check: (value) => parseSwitch(DATA_SHARED_LABEL, value) },
    [IMAGE_VOLUME_LABEL]: { deploy: 'free' },
    [DATA_MOVE_LABEL]: { deploy: 'admin' },
  },
  services: () => [
    { service: Data, reads: [Data.method.listData] },
    { service: VolumeChecks, reads: VolumeChecks.methods },
  ],
};
