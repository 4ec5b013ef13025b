import { msFromTimestamp, NodeStatus_State, type Node, type Task } from '../../../api/index.js';

/** A point in time, with its distance from now. */
export function momentWords(atMs: number, nowMs: number): string {
  const distance = durationWords(Math.abs(atMs - nowMs));
  return `${new Date(atMs).toISOString()} (${atMs > nowMs ? `in ${distance}` : `${distance} ago`})`;
}

/** A duration in its largest unit and the next one. */
export function durationWords(ms: number): string {
  const seconds = Math.round(ms / 1000);
  if (seconds < 60) return `${seconds} s`;
  if (seconds < 3600) return `${Math.floor(seconds / 60)} min ${seconds % 60} s`;
  if (seconds < 86_400) return `${Math.floor(seconds / 3600)} h ${Math.floor((seconds % 3600) / 60)} min`;
  return `${Math.floor(seconds / 86_400)} d ${Math.floor((seconds % 86_400) / 3600)} h`;
}

/** The node's hostname, or its id if there is none. */
export function nodeWords(node: Node | undefined, nodeId: string): string {
  const hostname = node?.description?.hostname ?? '';
  return hostname === '' ? `node ${nodeId}` : `node ${hostname}`;
}

/** Why the managers have no contact with the node; undefined when it is ready. */
export function contactWords(node: Node | undefined, nodeId: string, nowMs: number): string | undefined {
  if (node === undefined) return `node ${nodeId} is not part of the cluster any more`;
  const state = node.status?.state ?? NodeStatus_State.UNKNOWN;
  if (state === NodeStatus_State.READY) return undefined;
  const message = node.status?.message ?? '';
  const why = message === '' ? '' : `: ${message}`;
  // A node without contact rarely changes, so its last change shows when the contact was lost.
  const changed = node.meta?.updatedAt;
  const since = changed === undefined ? '' : ` since ${momentWords(msFromTimestamp(changed), nowMs)}`;
  return `${nodeWords(node, nodeId)} is ${NodeStatus_State[state]?.toLowerCase()}${since}${why}`;
}

/** Last message and error of the task, in parentheses. */
export function statusWords(task: Task): string {
  const parts = [task.status?.message ?? '', task.status?.err ?? ''].filter((part) => part !== '');
  return parts.length === 0 ? '' : ` (${parts.join(': ')})`;
}

/** Time since the last status of the task. */
export function sinceWords(task: Task, nowMs: number): string {
  const at = task.status?.timestamp;
  return at === undefined ? '' : ` for ${durationWords(Math.max(0, nowMs - msFromTimestamp(at)))}`;
}
