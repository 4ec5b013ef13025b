import { create } from './codec/index.js';
import { AnnotationsSchema, NodeSpec_Availability, type Node, type NodeSpec, type Task } from './messages.js';

/**
 * Label of a task that replaces another one, with the id of that task. The old task keeps running until the new one is
 * ready. Only our managers write the label; stock ones pass it on and ignore it.
 */
export const MOVE_LABEL = 'com.swarmkit.move.from';

/** Label of a paused node that is to be drained: its tasks are moved first. */
export const DRAIN_LABEL = 'com.swarmkit.drain';

/** Label of services and of the cluster: when tasks may be moved automatically, such as `on-join`. */
export const REBALANCE_LABEL = 'com.swarmkit.rebalance';

/** Id of the task that this one replaces; undefined if it was not created by a move. */
export function movedFrom(task: Task): string | undefined {
  return task.annotations?.labels[MOVE_LABEL];
}

/** Label of a service in a request that must not create or change it: the answer says what that would do. */
export const PLAN_LABEL = 'com.swarmkit.plan';

/** Whether the node's tasks are moved elsewhere before it is drained. */
export function isDrainingSafely(node: Node | undefined): boolean {
  return (
    node?.spec?.availability === NodeSpec_Availability.PAUSE && node.spec.annotations?.labels[DRAIN_LABEL] !== undefined
  );
}

/** Makes a node active, and cancels a drain in progress. */
export function activatedNode(spec: NodeSpec): NodeSpec {
  return drainLabelled(spec, NodeSpec_Availability.ACTIVE, undefined);
}

/** Stops the tasks of a node at once, as SwarmKit does. */
export function drainedNode(spec: NodeSpec): NodeSpec {
  return drainLabelled(spec, NodeSpec_Availability.DRAIN, undefined);
}

/** Has the tasks of a node replaced before they stop. Needs a leader of ours. */
export function safelyDrainedNode(spec: NodeSpec): NodeSpec {
  return drainLabelled(spec, NodeSpec_Availability.PAUSE, 'true');
}

function drainLabelled(spec: NodeSpec, availability: NodeSpec_Availability, value: string | undefined): NodeSpec {
  if (value !== undefined && spec.availability === NodeSpec_Availability.DRAIN) return spec;
  if (spec.annotations?.labels[DRAIN_LABEL] === value) return { ...spec, availability };
  const annotations = spec.annotations ?? create(AnnotationsSchema);
  const { [DRAIN_LABEL]: _, ...others } = annotations.labels;
  const labels = value === undefined ? others : { ...others, [DRAIN_LABEL]: value };
  return { ...spec, availability, annotations: { ...annotations, labels } };
}
