import { adoption } from './adoption/feature.js';
import { deployments } from './deployments/feature.js';
import { explain } from './explain/feature.js';
import type { LeaderService } from './feature.js';
import { LOWER_FEATURES } from './labels/model/list.js';
import { paths } from './paths/feature.js';
import { users } from './users/feature.js';
import { variables } from './variables/feature.js';

export function featureServices(): readonly LeaderService[] {
  return [...LOWER_FEATURES, adoption, deployments, explain, paths, users, variables].flatMap(
    ({ services }) => services?.() ?? [],
  );
}
