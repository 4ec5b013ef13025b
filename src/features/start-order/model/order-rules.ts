import { createdMs, msFromTimestamp, nameOf, type Finding, type Service, type Task } from '../../../api/index.js';
import { argv, remedy, type Remedy } from '../../../base/index.js';
import { taskWait, updateWait, waitOf, type Wait } from '../../../specs/waits.js';
import { AFTER_LABEL } from './labels.js';

/** When a wait becomes a warning. A slow deployment may still bring what is missing, and migrations may be long. */
const GRACE_MS = { failed: 0, blocked: 60_000, waiting: 15 * 60_000 } as const;

export function waitingInOrder(
  service: Service,
  tasks: readonly Task[],
  nowMs: number,
): Omit<Finding, 'id' | 'subject'> | undefined {
  const wait = waitOf(service, tasks);
  if (wait === undefined) return undefined;
  const name = nameOf(service);
  const held = tasks.find((task) => taskWait(task) !== undefined);
  const sinceMs = held === undefined ? msFromTimestamp(service.updateStatus?.startedAt) : createdMs(held);
  return {
    code: wait.state === 'failed' ? 'order-failed' : 'order-waits',
    severity: Math.max(0, nowMs - sinceMs) >= GRACE_MS[wait.state] ? 'warning' : 'note',
    what: updateWait(service) === undefined ? `${name} has not started` : `${name} keeps its old tasks`,
    why: `it ${wait.text}`,
    ...remedy(remedyFor(wait, name), `${name} then continues automatically`),
    sinceMs,
  };
}

function remedyFor({ state, service }: Wait, waiter: string): Remedy {
  if (state === 'failed') return remedy('correct what failed and update or deploy it');
  if (state === 'blocked') return remedy(`deploy what it waits for, or correct the label ${AFTER_LABEL}`);
  const logs = service !== '' && remedy('and', argv`swarmctl service logs ${service}`);
  return remedy('if it takes too long, see', argv`swarmctl service ps ${service || waiter}`, logs);
}
