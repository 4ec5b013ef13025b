import { Cleanup, Prunes } from '../../api/index.js';
import type { Feature } from '../feature.js';
import { DISK_FREE_LABEL, DISK_LABEL, KEEP_IMAGES_LABEL, PRUNE_LABEL } from './model/index.js';

/** Removes unneeded images from nodes, and reports full disks. See docs/reference/disks.md. */
export const disks: Feature = {
  labels: {
    [DISK_LABEL]: { deploy: 'admin' },
    [DISK_FREE_LABEL]: { deploy: 'admin' },
    [KEEP_IMAGES_LABEL]: { deploy: 'admin' },
    [PRUNE_LABEL]: { deploy: 'admin' },
  },
  services: () => [
    { service: Cleanup, reads: [Cleanup.method.listKept], repeatable: [Cleanup.method.reportPruned] },
    { service: Prunes, reads: Prunes.methods },
  ],
};
