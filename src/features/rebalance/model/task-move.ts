import {
  AnnotationsSchema,
  create,
  NodeSpec_Availability,
  type Node,
  type NodeSpec,
  type Task,
} from '../../../api/index.js';
import { DRAIN_LABEL, MOVE_LABEL } from './labels.js';

/** Id of the task that this one replaces; undefined if it was not created by a move. */
export function movedFrom(task: Task): string | undefined {
  return task.annotations?.labels[MOVE_LABEL];
}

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
