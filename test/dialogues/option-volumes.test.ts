import { afterEach, beforeEach, expect, it } from 'vitest';

import { Control, Mount_Type, taskName, taskState, TaskState } from '../../src/api/index.js';
import { NEVER } from '../../src/base/index.js';
import { dataRecords } from '../../src/features/data/model/index.js';
import { createClient } from '../../src/rpc/index.js';
import { by } from '../../src/store/index.js';
import { ServiceDialogue } from './dialogue.test-helper.js';

const OPTIONS: Readonly<Record<string, Record<string, string>>> = {
  quota: { size: '1g' },
  disk: { type: 'ext4', device: '/dev/sdb' },
  directory: { type: 'none', o: 'bind', device: '/srv' },
  sockets: { type: 'tmpfs', device: 'tmpfs' },
  nas: { type: 'nfs', device: ':/export' },
};

let dialogue: ServiceDialogue;

beforeEach(async () => {
  dialogue = new ServiceDialogue();
  await dialogue.start();
  await run('nodes w1');
});

afterEach(() => dialogue.stop());

async function run(...commands: readonly string[]): Promise<void> {
  for (const command of commands) expect(await dialogue.answer(command)).not.toContain('swarmctl:');
}

/** A volume has the options of its name. `kind` is `stay`, `global` or the number of replicas. */
async function create(name: string, sources: readonly string[], kind: 'stay' | 'global' | number): Promise<void> {
  const mounts = sources.map((source, at) => {
    const volumeOptions = { driverConfig: { options: OPTIONS[source] ?? {} } };
    return { type: Mount_Type.VOLUME, source, target: `/${at}`, volumeOptions };
  });
  const replicated = { case: 'replicated' as const, value: { replicas: kind === 2 ? 2n : 1n } };
  const spec = {
    annotations: { name, labels: kind === 'stay' ? { 'com.swarmkit.data': 'stay' } : {} },
    task: { runtime: { case: 'container' as const, value: { image: 'app:1', mounts } } },
    mode: kind === 'global' ? { case: 'global' as const, value: {} } : replicated,
  };
  await createClient(Control, dialogue.world.channel()).createService({ spec }, { signal: NEVER });
  await run('advance 10s');
}

const records = () => dialogue.world.store.view(dataRecords).map(({ volume, nodeId }) => `${volume} ${nodeId}`);
const running = () =>
  dialogue.world.store
    .view((tx) => tx.find('task', by.all()))
    .flatMap((task) => (taskState(task) === TaskState.RUNNING ? `${taskName(task).split('.')[0]} ${task.nodeId}` : []))
    .sort();

it.each(['quota', 'disk', 'directory', 'sockets'])('keeps tasks with the volume "%s"', async (volume) => {
  await create('db', [volume, 'nas'], 'stay');
  await run('nodes w2');
  await create('web', [volume], 1);
  expect([records(), running()]).toEqual([[`${volume} w1`], ['db w1', 'web w1']]);
  await run('node drain w1 --now', 'advance 30s');
  expect(running()).toEqual([]);
});

it('refuses the label for a service that has only shared storage', async () => {
  await expect(create('db', ['nas'], 'stay')).rejects.toThrow('no named volume that is local to its node');
});

it('takes a directory along when its group moves, but not for the label alone', async () => {
  await create('files', ['directory'], 'stay');
  await run('nodes w2');
  await create('db', ['pg'], 'stay');
  for (const name of ['files', 'db'])
    await run(`service update ${name} --label-add com.swarmkit.group=app --label-rm com.swarmkit.data`, 'advance 10s');
  expect(running()).toEqual(['db w2', 'files w1']);
  await run('data move pg --to w1', 'advance 30s', 'nodes w3', 'data move pg --to w3 --lose PRINTED', 'advance 30s');
  expect([records(), running()]).toEqual([
    ['directory w3', 'pg w3'],
    ['db w3', 'files w3'],
  ]);
});

it('takes a tmpfs and its other users along when the data move', async () => {
  await create('db', ['pg', 'sockets'], 'stay');
  await run('nodes w2');
  await create('web', ['sockets'], 1);
  await run('data move pg --to w2', 'advance 30s');
  expect([records(), running()]).toEqual([
    ['pg w2', 'sockets w2'],
    ['db w2', 'web w2'],
  ]);
});

it('moves a service that also binds a directory, which is not copied, only if the request names that', async () => {
  await create('db', ['pg', 'directory'], 'stay');
  await run('nodes w2');
  expect(await dialogue.answer('data move pg --to w2')).toContain('data move pg --to w2 --lose directory@');
  await dialogue.answer('data move pg --to w2 --lose PRINTED');
  expect([records(), running()]).toEqual([['directory w2', 'pg w2'], ['db w2']]);
});

it.each([
  ['global', 'before'],
  ['global', 'after'],
  [2, 'before'],
] as const)('leaves a volume with options to a service (%s) that has it on each node %s', async (kind, when) => {
  await run('nodes w2');
  if (when === 'before') await create('agent', ['disk'], kind);
  await create('db', ['pg', 'disk'], 'stay');
  if (when === 'after') await create('agent', ['disk'], kind);
  await run('service update db --image app:2', 'advance 30s');
  const other = records()[0] === 'pg w1' ? 'w2' : 'w1';
  await run(`data move pg --to ${other}`, 'advance 30s');
  expect([records(), running()]).toEqual([[`pg ${other}`], ['agent w1', 'agent w2', `db ${other}`]]);
});

it('lets replicas with volumes of their own spread, although they mount one with options by the same name', async () => {
  await run('nodes w2');
  await create('db', ['pg{{.Task.Slot}}', 'sockets'], 'stay');
  await run('service update db --replicas 2', 'advance 30s');
  expect(running()).toEqual(['db w1', 'db w2']);
});
