import { taskReason } from '../../../api/index.js';
import type { CronRun } from './cron-state.js';

/** How a run is doing, in one word, and why if it is not well. */
export function runResult({ state, stopped, unplaced, failure }: CronRun): {
  readonly result: CronRun['state'] | 'stopped' | 'waiting' | 'retrying';
  readonly reason: string;
} {
  if (state === 'complete') return { result: state, reason: '' };
  if (stopped !== undefined) return { result: 'stopped', reason: stopped };
  if (unplaced !== undefined) return { result: 'waiting', reason: taskReason(unplaced) };
  if (failure === undefined) return { result: state, reason: '' };
  return { result: state === 'running' ? 'retrying' : state, reason: taskReason(failure) };
}
