import type { Action } from './details.js';
import type { Role, ServiceRow, Viewer } from './rows.js';
import type { Swarm } from './swarm.js';

/** What a route or an action asks for, and the roles that have it. `deploy` has it only in its stacks. */
const HOLDERS = {
  view: ['view', 'deploy', 'operate', 'admin'],
  deploy: ['deploy', 'operate', 'admin'],
  operate: ['operate', 'admin'],
  exec: ['deploy', 'admin'],
} as const satisfies Record<string, readonly Role[]>;

export type Right = keyof typeof HOLDERS;

export const ACTION_RIGHTS: Readonly<Record<Action['kind'], Right>> = {
  scale: 'deploy',
  restart: 'deploy',
  rollback: 'deploy',
  run: 'deploy',
  stop: 'deploy',
  start: 'deploy',
  'stop-stack': 'deploy',
  'start-stack': 'deploy',
  'restart-stack': 'deploy',
  'rollback-stack': 'deploy',
  'test-backup': 'operate',
  'fail-over': 'operate',
  drain: 'operate',
  activate: 'operate',
  rebalance: 'operate',
};

export function hasRight(role: Role, right: Right): boolean {
  return HOLDERS[right].some((holder) => holder === role);
}

/** Whether the page offers it. The server decides. */
export function mayIn(viewer: Viewer | undefined, right: Right, stack: string | undefined): boolean {
  if (viewer === undefined || !hasRight(viewer.role, right)) return false;
  return viewer.role !== 'deploy' || viewer.stacks?.includes(stack ?? '') === true;
}

/** A cron run is in the stack of its job. */
export function stackOfService({ services }: Swarm, service: ServiceRow | undefined): string | undefined {
  const job = service?.run?.of;
  return (job === undefined ? service : [...services.values()].find(({ name }) => name === job))?.stack;
}
