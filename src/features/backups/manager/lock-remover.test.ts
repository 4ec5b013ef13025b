import { expect, it } from 'vitest';

import { containerOfSpec, create, TaskSchema, TaskSpecSchema, TaskState } from '../../../api/index.js';
import { ONE_OFF_OF_LABEL } from '../../../specs/labels.js';
import { by } from '../../../store/index.js';
import { FakeNodes } from '../../data/manager/nodes.test-helper.js';
import { resticTask } from '../model/restic-task.js';
import { LockRemover } from './lock-remover.js';

const REPOSITORY = create(TaskSpecSchema, { runtime: { case: 'container', value: {} } });

it.each([
  ['killed before', TaskState.FAILED, TaskState.FAILED, ['0123456789ab']],
  ['killed since', TaskState.RUNNING, TaskState.FAILED, ['0123456789ab']],
  ['running', TaskState.RUNNING, TaskState.RUNNING, []],
  ['out of reach', TaskState.RUNNING, TaskState.ORPHANED, []],
])('a new leader removes only the lock of a killed task: %s', async (_, before, after, hostnames) => {
  const { store, clock, deps } = await FakeNodes.start();
  const statusOf = (state: TaskState) => ({
    state,
    timestamp: { seconds: BigInt(Math.floor(clock.nowMs() / 1_000)) },
    runtimeStatus: { case: 'container' as const, value: { containerId: '0123456789abcdef', exitCode: 137 } },
  });
  const taskIn = (state: TaskState) =>
    create(TaskSchema, {
      id: 'prune',
      nodeId: 'w1',
      spec: resticTask({ task: REPOSITORY }, { kind: 'prune' }),
      serviceAnnotations: { labels: { [ONE_OFF_OF_LABEL]: '' } },
      status: statusOf(state),
    });
  await store.update((tx) => tx.create('task', taskIn(before)));
  const life = new AbortController();
  const remover = new LockRemover(deps);
  const ended = Promise.allSettled([remover.run(life.signal)]);
  await clock.advance(1_000);
  if (after !== before)
    await store.update((tx) => tx.update('task', { ...taskIn(after), meta: tx.get('task', 'prune')?.meta }));
  await clock.advance(1_000);
  const jobs = store.view((tx) => tx.find('service', by.all()));
  expect(jobs.map(({ spec }) => containerOfSpec(spec?.task)?.hostname)).toEqual(hostnames);
  life.abort();
  await clock.advance(1_000);
  await ended;
});
