import { NodeSpec_Availability, NodeStatus_State, RaftMemberStatus_Reachability, type Node } from './messages.js';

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

/** The name of a node, or its hostname if it has none. */
export function shownNodeName(node: Node): string {
  return node.spec?.annotations?.name || (node.description?.hostname ?? '');
}

/** Addresses of managers, the leader's first. Omits unreachable managers unless all are unreachable. */
export function managerAddresses(nodes: readonly Node[]): readonly string[] {
  const managers = nodes.flatMap(({ managerStatus }) => (managerStatus?.addr ? managerStatus : []));
  const answering = managers.filter(({ reachability }) => reachability !== RaftMemberStatus_Reachability.UNREACHABLE);
  return (answering.length > 0 ? answering : managers)
    .toSorted((a, b) => Number(b.leader) - Number(a.leader))
    .map(({ addr }) => addr);
}

/** The node in a command: its name, unless that could mean another of the nodes too. */
export function nodeArgument(node: Node, nodes: readonly Node[]): string {
  const name = nodeName(node);
  const namesOf = (other: Node) => [other.id, nodeName(other), shownNodeName(other)].map((one) => one.toLowerCase());
  const isAmbiguous = nodes.some((other) => other.id !== node.id && namesOf(other).includes(name.toLowerCase()));
  return isAmbiguous || name === 'self' ? node.id : name;
}
