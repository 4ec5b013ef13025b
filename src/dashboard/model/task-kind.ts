import type { TaskRow } from './rows.js';

/** The numbers of `TaskState` that the views distinguish. */
export const STATE = {
  pending: 64,
  assigned: 192,
  ready: 384,
  running: 512,
  complete: 576,
  shutdown: 640,
  failed: 704,
} as const;

const NAMES: Readonly<Record<number, string>> = {
  0: 'new',
  64: 'pending',
  192: 'assigned',
  256: 'accepted',
  320: 'preparing',
  384: 'ready',
  448: 'starting',
  512: 'running',
  576: 'complete',
  640: 'shutdown',
  704: 'failed',
  768: 'rejected',
  800: 'remove',
  832: 'orphaned',
};

/** A summary of a task's states. Each kind has its own colour and shape. */
export type TaskKind = 'running' | 'starting' | 'waiting' | 'stopping' | 'done' | 'stopped' | 'failed';

/** In display order, most important first. */
export const TASK_KINDS: readonly TaskKind[] = [
  'failed',
  'waiting',
  'starting',
  'running',
  'stopping',
  'done',
  'stopped',
];

export function kindOf({ state, desired }: Pick<TaskRow, 'state' | 'desired'>): TaskKind {
  if (state >= STATE.failed) return 'failed';
  if (state === STATE.shutdown) return 'stopped';
  if (state === STATE.complete) return 'done';
  if (desired > STATE.complete) return 'stopping';
  if (state === STATE.running) return 'running';
  return state < STATE.assigned ? 'waiting' : 'starting';
}

/** Whether the task is wanted: it runs, or is about to. */
export function isLive({ state, desired }: Pick<TaskRow, 'state' | 'desired'>): boolean {
  return desired <= STATE.complete && state <= STATE.running;
}

export function hasEnded({ state }: Pick<TaskRow, 'state'>): boolean {
  return state > STATE.running;
}

/** The state as `docker service ps` names it. */
export function stateName(state: number): string {
  return NAMES[state] ?? `state ${state}`;
}
