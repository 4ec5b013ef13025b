import type { PlanServiceResponse } from '../../../api/index.js';

/** What a deployment would do with one object. */
export interface PlannedStep {
  readonly kind: 'network' | 'secret' | 'config' | 'service';
  readonly name: string;
  /** `keep`: the compose file lacks it, and it stays. `none`: it is already as declared. */
  readonly action: 'create' | 'update' | 'remove' | 'keep' | 'none' | 'refuse';
  /** Why the change is refused, or what an update changes. */
  readonly detail?: string;
  /** For services that are created or updated. */
  readonly plan?: PlanServiceResponse;
  /** How many running tasks would stop although no node can take their replacements. Absent if none. */
  readonly stranded?: number;
}

/** What a deployment of a stack would do. */
export interface DeployPlan {
  readonly steps: readonly PlannedStep[];
  /** What the docker command printed on standard error. */
  readonly messages: string;
  /** Whether the docker command ended well. */
  readonly isComplete: boolean;
  /** Where it would leave a service running beside its renamed successor, on the same files. */
  readonly rivals?: readonly string[];
}
