import { NodeSpec_Availability, NodeStatus_State, type Node } from './messages.js';

/** The name of a node as users see it: its hostname, or its id if it has none. */
export function nodeName({ id, description }: Node): string {
  return description?.hostname || id;
}

/** False for a node that is gone. */
export function isDown(node: Node | undefined): boolean {
  return node?.status?.state === NodeStatus_State.DOWN;
}

/** False for a node that is gone. */
export function isDrained(node: Node | undefined): boolean {
  return node?.spec?.availability === NodeSpec_Availability.DRAIN;
}

/** Whether the node accepts new tasks at all. */
export function acceptsTasks(node: Node): boolean {
  return (
    node.status?.state === NodeStatus_State.READY &&
    (node.spec?.availability ?? NodeSpec_Availability.ACTIVE) === NodeSpec_Availability.ACTIVE
  );
}
