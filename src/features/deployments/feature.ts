import { Deployments } from '../../api/index.js';
import type { Feature } from '../feature.js';

export const deployments: Feature = {
  services: () => [{ service: Deployments }],
};
