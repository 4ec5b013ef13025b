import { parseSwitch, StoredLogs } from '../../api/index.js';
import type { Feature } from '../feature.js';
import {
  DAMAGED_LOGS_LABEL,
  KEEP_LOGS_LABEL,
  KEEP_LOGS_SIZE_LABEL,
  LOGS_LABEL,
  UNREADABLE_LOGS_LABEL,
} from './model/labels.js';

/** Declares the labels and the RPC service of stored logs, and which role may use each of them. */
export const logs: Feature = {
  labels: {
    [LOGS_LABEL]: { deploy: 'free', place: 'container', check: (value) => parseSwitch(LOGS_LABEL, value) },
    [KEEP_LOGS_LABEL]: { deploy: 'admin' },
    [KEEP_LOGS_SIZE_LABEL]: { deploy: 'admin' },
    [DAMAGED_LOGS_LABEL]: { deploy: 'admin' },
    [UNREADABLE_LOGS_LABEL]: { deploy: 'admin' },
  },
  services: () => [{ service: StoredLogs, repeatable: [StoredLogs.method.removeLogs] }],
};
