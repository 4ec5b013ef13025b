import type { Feature } from '../feature.js';
import { BACKUP_CHANGING_LABEL, BACKUP_KEEP_LABEL, BACKUP_LABEL, BACKUP_OF_LABEL } from './model/index.js';

export const backups: Feature = {
  labels: {
    [BACKUP_LABEL]: { deploy: 'free' },
    [BACKUP_CHANGING_LABEL]: { deploy: 'free' },
    [BACKUP_KEEP_LABEL]: { deploy: 'free' },
    [BACKUP_OF_LABEL]: { deploy: 'free', place: 'service' },
  },
};
