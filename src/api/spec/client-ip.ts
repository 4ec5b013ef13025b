import { CLIENT_IP_LABEL } from '../labels.js';
import type { TaskSpec } from '../messages.js';

/** Whether the routing mesh should show the task the addresses of its clients. */
export function keepsClientIp(spec: TaskSpec | undefined): boolean {
  const value = spec?.runtime.case === 'container' ? spec.runtime.value.labels[CLIENT_IP_LABEL] : undefined;
  return value?.trim().toLowerCase() === 'keep';
}
