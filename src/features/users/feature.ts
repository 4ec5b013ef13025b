import { Users } from '../../api/index.js';
import type { Feature } from '../feature.js';

export const users: Feature = {
  services: () => [{ service: Users }],
};
