import { Variables } from '../../api/index.js';
import type { Feature } from '../feature.js';

export const variables: Omit<Feature, 'labels'> = {
  services: () => [{ service: Variables, reads: [Variables.method.readVariables] }],
};
