import {
  effectiveRestart,
  hasFailed,
  imageOfSpec,
  isRunnable,
  nameOf,
  nodeName,
  RestartPolicy_RestartCondition,
  statusMs,
  TaskState,
  taskState,
  type Finding,
} from '../../../api/index.js';
import { argv, remedy, type Remedy } from '../../../base/index.js';
import type { Replica } from '../../../specs/replicas.js';
import type { ServiceFacts } from './shortage.js';

/** A task that needs no pull is prepared long before this. */
const PREPARATION_MS = 5_000;

type Cause = Pick<Finding, 'why'> & Remedy;

/** Set while the replica's task is being prepared for longer than usual, and gives no reason itself. */
export function preparationCause({ tasks }: Replica, { tx, nowMs }: ServiceFacts): Cause | undefined {
  const task = tasks.find((one) => isRunnable(one) && taskState(one) === TaskState.PREPARING);
  if (task === undefined || task.status?.err || nowMs - statusMs(task) < PREPARATION_MS) return undefined;
  const node = tx.get('node', task.nodeId);
  const image = imageOfSpec(task.spec);
  if (node === undefined || image === '') return undefined;
  return {
    why: `${nodeName(node)} is still preparing its task, which includes the pull of ${image}`,
    ...remedy('wait, or check that the node reaches the registry; see', argv`swarmctl task why ${task.id}`),
  };
}

/** Set if the replica has failed, and the restart policy allows no further attempt. */
export function usedAttemptsCause({ tasks }: Replica, { service }: ServiceFacts): Cause | undefined {
  const [last] = tasks;
  if (last === undefined || !hasFailed(last) || tasks.some(isRunnable)) return undefined;
  const { condition, maxAttempts } = effectiveRestart(last.spec?.restart);
  if (condition === RestartPolicy_RestartCondition.NONE || maxAttempts === 0n) return undefined;
  return {
    why: `its restart attempts are used up (at most ${maxAttempts})`,
    ...remedy('or try again:', argv`swarmctl service update --force ${nameOf(service)}`),
  };
}
