import { FolderChecks, Folders } from '../../api/index.js';
import type { Feature } from '../feature.js';
import { TRACKED_LABEL } from './model/labels.js';

export const folders: Feature = {
  labels: { [TRACKED_LABEL]: { deploy: 'free' } },
  services: () => [
    { service: Folders, reads: Folders.methods.filter((method) => method !== Folders.method.resolveConflict) },
    { service: FolderChecks, reads: FolderChecks.methods },
  ],
};
