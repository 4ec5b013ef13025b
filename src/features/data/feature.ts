import { Data, VolumeChecks, parseSwitch } from '../../api/index.js';
import { DATA_KEEP_LABEL, FOLDERS_LABEL } from '../../specs/labels.js';
import type { Feature } from '../feature.js';
import {
  checkDataLabel,
  checkFoldersLabel,
  COPY_LABEL,
  DATA_LABEL,
  DATA_MOVE_LABEL,
  DATA_SHARED_LABEL,
  DIRECTORY_LABEL,
  IMAGE_VOLUME_LABEL,
  OLD_COPY_LABEL,
  OLD_COPY_STACK_LABEL,
  STANDBY_LABEL,
  STANDBY_OF_LABEL,
  STANDBY_TRAFFIC_LABEL,
} from './model/index.js';

/** Declares the labels and RPC services of this feature. {@link Feature} explains the fields. */
export const data: Feature = {
  labels: {
    [DATA_LABEL]: {
      deploy: 'free',
      place: 'service',
      check: checkDataLabel,
      loss: 'tasks may start without their data after a deployment, or if the replicas have volumes on several nodes',
    },
    [DATA_SHARED_LABEL]: { deploy: 'free', place: 'service', check: (value) => parseSwitch(DATA_SHARED_LABEL, value) },
    [DATA_KEEP_LABEL]: { deploy: 'free', place: 'service', check: (value) => parseSwitch(DATA_KEEP_LABEL, value) },
    [IMAGE_VOLUME_LABEL]: { deploy: 'free' },
    [FOLDERS_LABEL]: { deploy: 'free', place: 'container', check: checkFoldersLabel },
    [COPY_LABEL]: { deploy: 'free' },
    [DIRECTORY_LABEL]: { deploy: 'admin' },
    [DATA_MOVE_LABEL]: { deploy: 'admin' },
    [OLD_COPY_LABEL]: { deploy: 'admin' },
    [OLD_COPY_STACK_LABEL]: { deploy: 'admin' },
    [STANDBY_LABEL]: { deploy: 'free' },
    [STANDBY_OF_LABEL]: { deploy: 'admin' },
    [STANDBY_TRAFFIC_LABEL]: { deploy: 'admin' },
  },
  services: () => [
    {
      service: Data,
      reads: [
        Data.method.listData,
        Data.method.listStackData,
        Data.method.listCopies,
        Data.method.listOldCopies,
        Data.method.planDrain,
      ],
      freshChanges: [Data.method.removeStackData, Data.method.pruneData],
    },
    { service: VolumeChecks, reads: VolumeChecks.methods },
  ],
};
