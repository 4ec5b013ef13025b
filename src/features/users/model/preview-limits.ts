// The memory limit and the placement constraint that an admin has put on a grant of previews.
import {
  create,
  nameOf,
  PlacementSchema,
  ResourceRequirementsSchema,
  ResourcesSchema,
  type ServiceSpec,
  type TaskSpec,
  type User,
} from '../../../api/index.js';
import { refusal } from '../../../base/index.js';
import type { ReadTransaction } from '../../../store/index.js';
import { isPreview, prefixOf } from '../../previews/model/records.js';
import { hasPreviewGrant } from './user-grant.js';
import { USERS } from './user-records.js';

/** The spec with the limits of every grant that covers its preview, whoever has sent it. The same object if it has them. */
export function withGrantedLimits(tx: ReadTransaction, spec: ServiceSpec): ServiceSpec {
  const stack = prefixOf(nameOf({ spec }));
  if (stack === undefined || spec.task === undefined || !isPreview(tx, stack)) return spec;
  const users = USERS.all(tx).filter((user) => hasPreviewGrant(user, stack));
  const task = users.reduce(withLimitsOf, spec.task);
  return task === spec.task ? spec : { ...spec, task };
}

/** Throws if a spec lacks the granted limits. A rollback restores specs unchanged, and they may predate the limits. */
export function checkGrantedLimits(tx: ReadTransaction, spec: ServiceSpec): void {
  if (withGrantedLimits(tx, spec) === spec) return;
  throw refusal("it lacks the memory limit or the constraint of the preview's grant: deploy that version again");
}

function withLimitsOf(task: TaskSpec, { grant }: User): TaskSpec {
  return withConstraint(withMemoryLimit(task, grant?.previewMemoryBytes ?? 0n), grant?.previewConstraint ?? '');
}

/** Lowers the memory limit to `bytesMax`. Swap is limited too, or a leak would continue there. */
function withMemoryLimit(task: TaskSpec, bytesMax: bigint): TaskSpec {
  if (bytesMax === 0n) return task;
  const resources = task.resources ?? create(ResourceRequirementsSchema);
  const limits = resources.limits ?? create(ResourcesSchema);
  const { swapBytes = 0n } = resources;
  const isMemoryWithin = limits.memoryBytes > 0n && limits.memoryBytes <= bytesMax;
  const isSwapWithin = swapBytes >= 0n && swapBytes <= bytesMax;
  if (isMemoryWithin && isSwapWithin) return task;
  return {
    ...task,
    resources: {
      ...resources,
      limits: isMemoryWithin ? limits : { ...limits, memoryBytes: bytesMax },
      ...(!isSwapWithin && { swapBytes: bytesMax }),
    },
  };
}

function withConstraint(task: TaskSpec, constraint: string): TaskSpec {
  const placement = task.placement ?? create(PlacementSchema);
  if (constraint === '' || placement.constraints.includes(constraint)) return task;
  return { ...task, placement: { ...placement, constraints: [...placement.constraints, constraint] } };
}
