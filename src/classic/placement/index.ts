/** Chooses the engine for a container: placement rules, filters and strategies. */
export { place } from './place.js';
export {
  hasNodeConstraint,
  isRescheduled,
  readBuildPlacement,
  readPlacement,
  withConstraint,
  withImageAffinity,
  withOsTypes,
} from './request.js';
export { residentsOf } from './residents.js';
export { hostConfigForEngine, hostConfigFromEngine, withOvercommit } from './resources.js';
export * from './types.js';
