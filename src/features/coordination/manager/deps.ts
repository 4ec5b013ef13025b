import type { Clock, FeatureLog, Random } from '../../../base/index.js';
import type { Store } from '../../../store/index.js';

export interface CoordinationDeps {
  readonly store: Store;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: FeatureLog;
}
