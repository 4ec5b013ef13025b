import { containerLabelsOf, type TaskSpec } from '../../../api/index.js';
import { CLIENT_IP_LABEL } from './labels.js';

/** Whether the routing mesh should show the task the addresses of its clients. */
export function keepsClientIp(spec: TaskSpec | undefined): boolean {
  return containerLabelsOf(spec)[CLIENT_IP_LABEL]?.trim().toLowerCase() === 'keep';
}
