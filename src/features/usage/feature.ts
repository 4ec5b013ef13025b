import { Usage } from '../../api/index.js';
import type { Feature } from '../feature.js';

export const usage: Feature = {
  services: () => [{ service: Usage, repeatable: Usage.methods }],
};
