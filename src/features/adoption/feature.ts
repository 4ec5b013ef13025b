import { Adoptions, Handbacks } from '../../api/index.js';
import type { Feature } from '../feature.js';

/** Declares the RPC services of this feature, and how a follower may forward their calls to the leader. */
export const adoption: Omit<Feature, 'labels'> = {
  services: () => {
    const {
      inspectProject,
      compareProject,
      readEnvFiles,
      findInnerMounts,
      listBuildFiles,
      readFileHashes,
      getTakeover,
      prepareTakeover,
      reportProject,
    } = Adoptions.method;
    return [
      {
        service: Adoptions,
        reads: [
          inspectProject,
          compareProject,
          readEnvFiles,
          findInnerMounts,
          listBuildFiles,
          readFileHashes,
          getTakeover,
        ],
        repeatable: [prepareTakeover, reportProject],
      },
      { service: Handbacks, reads: [Handbacks.method.planHandback], freshChanges: [Handbacks.method.finishHandback] },
    ];
  },
};
