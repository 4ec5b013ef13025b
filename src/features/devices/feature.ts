import { RELABEL_LABEL } from '../../specs/labels.js';
import { parseRelabels } from '../../specs/relabels.js';
import type { Feature } from '../feature.js';
import {
  DEVICES_LABEL,
  GPUS_LABEL,
  parseDevices,
  parseGpus,
  parsePid,
  parsePrivileged,
  PID_LABEL,
  PRIVILEGED_LABEL,
} from './model/index.js';

export const devices: Feature = {
  labels: {
    [DEVICES_LABEL]: {
      deploy: 'admin',
      place: 'container',
      check: (value) => parseDevices(value).length > 0,
      loss: 'tasks may go to nodes without their devices',
    },
    [GPUS_LABEL]: {
      deploy: 'admin',
      place: 'container',
      check: (value) => parseGpus(value) !== 0,
      loss: 'new tasks may get no GPUs',
    },
    [PID_LABEL]: {
      deploy: 'admin',
      place: 'container',
      check: parsePid,
      loss: "tasks may go to nodes that hide the machine's processes from them",
    },
    [RELABEL_LABEL]: { deploy: 'admin', place: 'container', check: parseRelabels },
    [PRIVILEGED_LABEL]: {
      deploy: 'admin',
      place: 'container',
      check: parsePrivileged,
      loss: 'tasks may go to nodes that do not run them privileged',
    },
  },
};
