import { expect, it } from 'vitest';

import { containerOfSpec, create, MountSchema, TaskSchema, TaskSpecSchema, TaskState } from '../../../api/index.js';
import { CRON_OF_LABEL, ONE_OFF_OF_LABEL, PREVIEW_LABEL } from '../../../specs/labels.js';
import { idleTask } from '../manager/repository-session.js';
import { BACKUP_PIPE_LABEL } from './labels.js';
import { SCRATCH_FILES } from './pipe.js';
import { resticTask, withContainer } from './restic-task.js';
import { mayHaveLeftLock, unlockingTask } from './stale-locks.js';

const secret = (name: string) => ({ secretName: name, target: { case: 'file' as const, value: { name } } });

const REPOSITORY = create(TaskSpecSchema, {
  runtime: { case: 'container', value: { mounts: [{ target: '/repository' }], secrets: [secret('restic.env')] } },
});
const PRUNE = resticTask({ task: REPOSITORY }, { kind: 'prune' });

function ended({
  state = TaskState.FAILED,
  spec = PRUNE,
  labels = { [ONE_OFF_OF_LABEL]: '' } as Record<string, string>,
  container = {},
}) {
  const value = { containerId: '0123456789abcdef', exitCode: 137, ...container };
  const status = { state, runtimeStatus: { case: 'container' as const, value } };
  return create(TaskSchema, { spec, status, serviceAnnotations: { labels } });
}

it.each([
  ['was killed', {}],
  ['has lost its power, and was stopped since', { state: TaskState.SHUTDOWN, container: { exitCode: 255 } }],
  ['is the run of a job', { labels: { [CRON_OF_LABEL]: 'job' } }],
  ["stored the swarm's state", { spec: idleTask(REPOSITORY, 1_000) }],
])('removes the lock of a task that %s', (_, change) => {
  expect(mayHaveLeftLock(ended(change))).toBe(true);
});

it.each([
  ['runs', { state: TaskState.RUNNING }],
  ['is on a node that nobody hears of', { state: TaskState.ORPHANED }],
  ['a manager has rejected', { state: TaskState.REJECTED }],
  ['still has a process', { container: { pid: 7 } }],
  ['had no container', { container: { containerId: '' } }],
  ['has failed by itself', { container: { exitCode: 104 } }],
  ['has stopped in time', { state: TaskState.SHUTDOWN, container: { exitCode: 143 } }],
  ['may share its host name', { spec: withContainer(PRUNE, { hostname: 'nas' }) }],
  ['belongs to a preview', { spec: withContainer(PRUNE, { labels: { [PREVIEW_LABEL]: 'shop-pr-1' } }) }],
  ["is a user's service", { labels: {} }],
  ['runs another program', { spec: REPOSITORY }],
  ['only removed locks itself', { spec: resticTask({ task: REPOSITORY }, { kind: 'unlock' }) }],
])('leaves the lock of a task that %s', (_, change) => {
  expect(mayHaveLeftLock(ended(change))).toBe(false);
});

it("unlocks under the dead task's host name, with its repository and without its volume or database", () => {
  const { mounts = [], secrets = [] } = containerOfSpec(PRUNE) ?? {};
  const carried = create(TaskSpecSchema, {
    runtime: { case: 'container', value: { secrets: [secret(`${SCRATCH_FILES}0`)] } },
  });
  const spec = withContainer(PRUNE, {
    env: ['BACKUP_HOST=shop', 'BACKUP_PATH=/data/pg', 'RESTIC_COMPRESSION=max'],
    labels: { [BACKUP_PIPE_LABEL]: 'load' },
    mounts: [...mounts, ...['/data/pg', '/restore/data/pg'].map((target) => create(MountSchema, { target }))],
    secrets: [...secrets, ...(containerOfSpec(carried)?.secrets ?? [])],
  });
  const unlocking = containerOfSpec(unlockingTask(ended({ spec })));
  const env = ['RESTIC_COMPRESSION=max'];
  expect(unlocking).toMatchObject({ hostname: '0123456789ab', args: ['unlock'], env, mounts, secrets });
  expect(unlocking?.labels).toEqual({});
});
