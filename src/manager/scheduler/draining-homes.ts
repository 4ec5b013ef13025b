// A safe drain pauses its node while it waits for a replicated group. That wait must not keep the group from healing.
import { NodeSpec_Availability, serviceNameOf, type Node, type Task } from '../../api/index.js';
import { isDrainingSafely, movedFrom } from '../../specs/labels.js';
import { memberOf } from '../../specs/members.js';
import type { ClusterState } from './cluster-state.js';
import type { NodeInfo } from './node-info.js';
import type { Requirements } from './requirements.js';

/** Whether the task restarts a member of a replicated group, or a service that runs on one node with a member. */
export function mayOutlastDrain({ affinities }: ClusterState, task: Task): boolean {
  if (task.jobIteration !== undefined || movedFrom(task) !== undefined) return false;
  const mates = affinities.groups.groupOf(task)?.services ?? [];
  return affinities.members.has(serviceNameOf(task)) || mates.some((mate) => memberOf(mate) !== undefined);
}

/**
 * Assigns such a task to a node that is being drained safely, if only that drain speaks against it. The node must have
 * the task's volumes or its group, or have run the last task of its slot.
 */
export function onDrainingHome<Result>(
  state: ClusterState,
  task: Task,
  assign: (info: NodeInfo, required: Requirements) => Result,
): Result | undefined {
  if (!mayOutlastDrain(state, task)) return undefined;
  for (const info of state.nodes.filter(({ node }) => isDrainingSafely(node))) {
    const { node } = info;
    info.update(withoutSafeDrain(node));
    try {
      const result = state.inPlaceOf([task], () => {
        const pipeline = state.pipeline(task);
        const { data, group } = pipeline.required;
        const isHome = ((data ?? group)?.nodeId ?? state.homes.of(task)) === node.id;
        const suits = pipeline.passes(info) || pipeline.lacksOnlyDisk(info);
        return isHome && suits ? assign(info, pipeline.required) : undefined;
      });
      if (result !== undefined) return result;
    } finally {
      info.update(node);
    }
  }
  return undefined;
}

export function withoutSafeDrain(node: Node): Node {
  if (node.spec === undefined || !isDrainingSafely(node)) return node;
  return { ...node, spec: { ...node.spec, availability: NodeSpec_Availability.ACTIVE } };
}
