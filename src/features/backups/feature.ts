import { Restores, SwarmBackups } from '../../api/index.js';
import { DEFAULT_BACKUP_LABEL } from '../../specs/labels.js';
import type { Feature } from '../feature.js';
import {
  BACKUP_CHANGING_LABEL,
  BACKUP_DUMP_LABEL,
  BACKUP_KEEP_LABEL,
  BACKUP_LABEL,
  BACKUP_LOAD_LABEL,
  BACKUP_OF_LABEL,
  BACKUP_OFF_LABEL,
  BACKUP_PAUSE_LABEL,
  BACKUP_PIPE_LABEL,
  BACKUP_TEST_LABEL,
} from './model/index.js';

/** Declares the labels and RPC services of backups, and which role may use each of them. */
export const backups: Feature = {
  labels: {
    [BACKUP_LABEL]: { deploy: 'free' },
    [BACKUP_CHANGING_LABEL]: { deploy: 'free' },
    [BACKUP_KEEP_LABEL]: { deploy: 'free' },
    [BACKUP_PAUSE_LABEL]: { deploy: 'free' },
    [BACKUP_TEST_LABEL]: { deploy: 'free' },
    [BACKUP_DUMP_LABEL]: { deploy: 'free' },
    [BACKUP_LOAD_LABEL]: { deploy: 'free' },
    [BACKUP_PIPE_LABEL]: { deploy: 'admin', place: 'container' },
    [BACKUP_OF_LABEL]: { deploy: 'free', place: 'service' },
    [BACKUP_OFF_LABEL]: { deploy: 'free', place: 'service' },
    [DEFAULT_BACKUP_LABEL]: { deploy: 'admin', place: 'service' },
  },
  services: () => [
    {
      service: Restores,
      reads: [Restores.method.listSnapshots, Restores.method.planRestore, Restores.method.getRestore],
      repeatable: [
        Restores.method.startRestore,
        Restores.method.cancelRestore,
        Restores.method.closeRestore,
        Restores.method.testBackup,
      ],
    },
    { service: SwarmBackups, reads: [SwarmBackups.method.hasRepository] },
  ],
};
