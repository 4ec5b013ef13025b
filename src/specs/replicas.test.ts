import { describe, expect, it } from 'vitest';

import { create, ServiceSchema, TaskSchema, TaskState, timestampFromMs, type Task } from '../api/index.js';
import { replicasOf, uptimeMs } from './replicas.js';

const { RUNNING, FAILED, SHUTDOWN, PREPARING, REMOVE } = TaskState;

function task(id: string, place: bigint | string, state: TaskState, desiredState: TaskState): Task {
  const at = timestampFromMs(Number(id) * 1_000);
  const where = typeof place === 'string' ? { nodeId: place } : { slot: place };
  return create(TaskSchema, { id, ...where, desiredState, meta: { createdAt: at }, status: { state, appliedAt: at } });
}

function shown(mode: 'replicated' | 'global' | 'replicatedJob', tasks: readonly Task[]): readonly object[] {
  const service = create(ServiceSchema, { spec: { mode: { case: mode, value: {} } } });
  const ids = (some: readonly Task[]): string => some.map(({ id }) => id).join();
  return replicasOf(service, tasks).map(({ key, live, running, ends }) => [key, ids(live), running?.id, ids(ends)]);
}

describe('the replicas of a service', () => {
  it('tell what runs, what is about to, and what has crashed, but not what was stopped or removed', () => {
    const tasks = [
      task('1', 2n, FAILED, REMOVE),
      task('2', 1n, FAILED, SHUTDOWN),
      task('3', 1n, SHUTDOWN, SHUTDOWN),
      task('4', 1n, RUNNING, RUNNING),
      task('5', 1n, PREPARING, RUNNING),
    ];
    expect(shown('replicated', tasks)).toEqual([
      ['1', '5,4', '4', '2'],
      ['2', '', undefined, ''],
    ]);
  });

  it('are nodes for a global service, but one slot for the attempts of a job on two nodes', () => {
    const tasks = [task('1', 'a', FAILED, SHUTDOWN), task('2', 'b', RUNNING, RUNNING)];
    expect(shown('global', tasks)).toEqual([
      ['b', '2', '2', ''],
      ['a', '', undefined, '1'],
    ]);
    expect(shown('replicatedJob', tasks)).toEqual([['0', '2', '2', '1']]);
  });

  it('do not wait for a clock that was set back', () => {
    expect(uptimeMs(task('9', 1n, RUNNING, RUNNING), 2_000)).toBe(7_000);
    expect(uptimeMs(task('9', 1n, FAILED, SHUTDOWN), 20_000)).toBe(0);
  });
});
