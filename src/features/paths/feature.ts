import { Paths } from '../../api/index.js';
import type { Feature } from '../feature.js';

export const paths: Omit<Feature, 'labels'> = {
  services: () => [{ service: Paths, repeatable: Paths.methods }],
};
