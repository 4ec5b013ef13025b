import { Deployments } from '../../api/index.js';
import type { Feature } from '../feature.js';

export const deployments: Omit<Feature, 'labels'> = {
  services: () => [{ service: Deployments }],
};
