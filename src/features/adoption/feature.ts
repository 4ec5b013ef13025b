import { Adoptions, Handbacks } from '../../api/index.js';
import type { Feature } from '../feature.js';

export const adoption: Omit<Feature, 'labels'> = {
  services: () => {
    const { inspectProject, compareProject, readEnvFiles, getTakeover, prepareTakeover, reportProject } =
      Adoptions.method;
    return [
      {
        service: Adoptions,
        reads: [inspectProject, compareProject, readEnvFiles, getTakeover],
        repeatable: [prepareTakeover, reportProject],
      },
      { service: Handbacks, reads: [Handbacks.method.planHandback], freshChanges: [Handbacks.method.finishHandback] },
    ];
  },
};
