import {
  AnnotationsSchema,
  create,
  NodeSpec_Availability,
  UpdateStatus_UpdateState,
  type NodeSpec,
  type Service,
} from '../../../api/index.js';
import { DRAIN_LABEL } from '../../../specs/labels.js';
import { updateWait } from '../../../specs/waits.js';
import { MOVE_ORDER_LABEL } from './labels.js';

/** Why drains and rebalances leave the tasks of a replicated service where they are for now, if they do. */
export function whyTasksWait(service: Service): string | undefined {
  if (service.spec?.annotations?.labels[MOVE_ORDER_LABEL] === 'never') return `its label ${MOVE_ORDER_LABEL} is never`;
  if (updateWait(service) !== undefined) return undefined;
  switch (service.updateStatus?.state) {
    case UpdateStatus_UpdateState.UPDATING:
    case UpdateStatus_UpdateState.ROLLBACK_STARTED:
      return 'it is being updated';
    case UpdateStatus_UpdateState.PAUSED:
    case UpdateStatus_UpdateState.ROLLBACK_PAUSED:
      return 'its update is paused';
    default:
      return undefined;
  }
}

/** Makes a node active, and cancels a drain in progress. */
export function activatedNode(spec: NodeSpec): NodeSpec {
  return drainLabelled(spec, NodeSpec_Availability.ACTIVE, undefined);
}

/** Stops the tasks of a node at once, as SwarmKit does. */
export function drainedNode(spec: NodeSpec): NodeSpec {
  return drainLabelled(spec, NodeSpec_Availability.DRAIN, undefined);
}

/** Drains a node by replacing its tasks before they stop. A stock leader does not support this. */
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
