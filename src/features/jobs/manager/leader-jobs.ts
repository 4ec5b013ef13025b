import {
  create,
  createdMs,
  JobStatusSchema,
  NodeRole,
  NodeSpec_Availability,
  NodeStatus_State,
  ServiceSchema,
  timestampFromMs,
  updatedMs,
  VersionSchema,
  type Node,
  type Task,
  type TaskSpec,
} from '../../../api/index.js';
import { newId, type Clock, type Random } from '../../../base/index.js';
import { CONTAINERS_ABILITY, hasAbility } from '../../../specs/abilities.js';
import { runsSwarmd } from '../../../specs/node-programs.js';
import { by, type ReadTransaction, type Store, type WriteTransaction } from '../../../store/index.js';
import { nodeTrouble } from '../../data/model/index.js';
import { endOfRun, singleRunOn } from '../model/single-run.js';

export interface LeaderJobDeps {
  readonly store: Store;
  readonly clock: Clock;
  readonly random: Random;
}

export interface LeaderJob {
  /** The prefix of its service's name. */
  readonly name: string;
  readonly task: TaskSpec;
  /** The node to run on. If empty, the task's own placement applies. */
  readonly nodeId: string;
}

/** Creates a job that runs the task once. Returns its id. */
export function createJob(
  tx: WriteTransaction,
  { name, task, nodeId }: LeaderJob,
  { random, clock }: LeaderJobDeps,
): string {
  const id = newId(random);
  const spec = singleRunOn(`${name}-${id.slice(0, 8)}`, task, nodeId);
  const jobStatus = create(JobStatusSchema, {
    jobIteration: create(VersionSchema),
    lastExecution: timestampFromMs(clock.nowMs()),
  });
  tx.create('service', create(ServiceSchema, { id, spec, specVersion: {}, jobStatus }));
  return id;
}

export function removeJob(tx: WriteTransaction, id: string): void {
  if (tx.get('service', id) !== undefined) tx.remove('service', id);
}

/** The job's task once it has ended, or will never start. */
export function endedTask(
  tx: ReadTransaction,
  id: string,
  nodeId: string,
  nowMs: number,
): Task | 'removed' | undefined {
  const job = tx.get('service', id);
  const node = tx.get('node', nodeId);
  if (job === undefined) return 'removed';
  // After an election, the scheduler can place the task only once its node has connected again.
  const sinceMs = nodeTrouble(node) === 'not connected' ? nowMs : Math.max(createdMs(job), node ? updatedMs(node) : 0);
  return endOfRun(tx.find('task', by.service(id)), nowMs - sinceMs);
}

/**
 * The best node for a job of the leader. Nodes that run containers come first, and among those the leader, then other
 * managers, then workers.
 */
export function jobNode(tx: ReadTransaction, leaderId: string): Node | undefined {
  const rank = (node: Node): number => {
    const penalty = hasAbility(node, CONTAINERS_ABILITY) ? 0 : 3;
    if (node.id === leaderId) return penalty;
    return penalty + (node.role === NodeRole.MANAGER ? 1 : 2);
  };
  return tx
    .find('node', by.all())
    .filter(
      ({ status, spec }) =>
        status?.state === NodeStatus_State.READY && spec?.availability === NodeSpec_Availability.ACTIVE,
    )
    .filter(runsSwarmd)
    .sort((a, b) => rank(a) - rank(b) || (a.id < b.id ? -1 : 1))[0];
}
