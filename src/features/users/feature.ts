import { Users } from '../../api/index.js';
import type { Feature } from '../feature.js';

export const users: Omit<Feature, 'labels'> = {
  services: () => [{ service: Users }],
};
