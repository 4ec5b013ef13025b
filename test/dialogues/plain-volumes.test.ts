// Services without any of our labels stay with their volumes too.
import { afterEach, beforeEach, expect, it } from 'vitest';

import {
  Control,
  create,
  Mount_Type,
  NodeRole,
  serviceNameOf,
  ServiceSpecSchema,
  TaskState,
  taskState,
  type Node,
  type Service,
} from '../../src/api/index.js';
import { NEVER } from '../../src/base/index.js';
import { dataRecords, DATA_KIND } from '../../src/features/data/model/index.js';
import { createClient } from '../../src/rpc/index.js';
import { pinOf } from '../../src/specs/data-pin.js';
import { by } from '../../src/store/index.js';
import { ServiceDialogue } from './dialogue.test-helper.js';

const CREATE = 'service create --name app --image app:1 --volume files:/files';

let dialogue: ServiceDialogue;

beforeEach(async () => {
  dialogue = new ServiceDialogue();
  await dialogue.start();
  await run('nodes w1');
});

afterEach(() => dialogue.stop());

async function run(...commands: readonly string[]): Promise<void> {
  for (const command of commands) expect(await dialogue.answer(command)).not.toMatch(/swarmctl: (?!warning)/);
  await dialogue.answer('advance 20s');
}

const app = (): Service => dialogue.world.store.view((tx) => tx.find('service', by.name('app'))[0]) as Service;
const records = () => dialogue.world.store.view(dataRecords).map(({ volume, nodeId }) => `${volume} ${nodeId}`);

/** The nodes that are up, and run a task of the service. */
function runningOn(service = 'app'): readonly string[] {
  return dialogue.world.store
    .view((tx) => tx.find('task', by.all()))
    .filter((task) => serviceNameOf(task) === service && task.desiredState === TaskState.RUNNING)
    .flatMap((task) => (taskState(task) === TaskState.RUNNING ? task.nodeId : []))
    .sort();
}

it('waits for the node of its volume, until it says that it is a cache', async () => {
  await run(CREATE);
  await run('nodes w2', 'lose w1', 'advance 1m');
  expect([records(), runningOn()]).toEqual([['files w1'], []]);
  await run('service update app --label-add com.swarmkit.data.keep=false');
  expect([records(), runningOn()]).toEqual([[], ['w2']]);
});

it('is recorded where its task runs, if it was stored without a record', async () => {
  const { world } = dialogue;
  await run(CREATE);
  await run('nodes w2');
  const tasks = await dialogue.answer('tasks');
  await world.stepDown();
  await world.store.update((tx) => {
    for (const { id } of tx.find('resource', by.resourceKind(DATA_KIND))) tx.remove('resource', id);
  });
  world.lead();
  await run();
  expect([records(), await dialogue.answer('tasks')]).toEqual([['files w1'], tasks]);
});

it('gets a constraint only while a stock manager could lead', async () => {
  const { store } = dialogue.world;
  await run(CREATE, 'nodes w2');
  expect(app().spec?.task?.placement?.constraints ?? []).toEqual([]);
  const ours = store.view((tx) => tx.get('node', 'w2')) as Node;
  const become = async ({ role, description }: Pick<Node, 'role' | 'description'>): Promise<void> => {
    await store.update((tx) => tx.update('node', { ...(tx.get('node', 'w2') as Node), role, description }));
    await run();
  };
  await become({ role: NodeRole.MANAGER, description: stockDescription(ours) });
  expect(pinOf(app().spec?.task)).toBe('w1');
  await become(ours);
  expect(pinOf(app().spec?.task)).toBe('');
});

it('is not tied to a volume that it only reads', async () => {
  const mounts = [{ type: Mount_Type.VOLUME, source: 'files', target: '/files', readonly: true }];
  const spec = create(ServiceSpecSchema, {
    annotations: { name: 'app' },
    mode: { case: 'replicated', value: { replicas: 1n } },
    task: { runtime: { case: 'container', value: { image: 'app:1', mounts } } },
  });
  await dialogue.world.wait(createClient(Control, dialogue.world.channel()).createService({ spec }, { signal: NEVER }));
  await run();
  await run('nodes w2', 'lose w1', 'advance 1m');
  expect([records(), runningOn()]).toEqual([[], ['w2']]);
});

it('tries another node if the first one has rejected it', async () => {
  await run('nodes w2');
  dialogue.world.script = ({ nodeId }) => (nodeId === 'w2' ? {} : { prepareError: 'No such image' });
  await run('node pause w2', `${CREATE} --detach`);
  await run('node activate w2', 'advance 1m');
  expect([records(), runningOn()]).toEqual([['files w2'], ['w2']]);
});

it('shares its files with the replicas that scaling adds', async () => {
  await run(CREATE);
  await run('nodes w2 w3', 'service scale app=3');
  expect(runningOn()).toEqual(['w1', 'w1', 'w1']);
});

it('keeps the runs of a cron job on one node', async () => {
  await run('image app:1 ends=1s', `${CREATE} --replicas 0 --label "com.swarmkit.cron=* * * * *"`, 'advance 70s');
  expect(records()).toEqual(['files w1']);
});

it.each([
  ['is global', '--mode global', ['w1', 'w2']],
  ['may only run elsewhere', '--constraint node.hostname==w2', ['w2']],
])('stays with its own copy beside a service that %s', async (_, flags, others) => {
  await run(CREATE);
  await run('nodes w2', `service create --name other --image other:1 --volume files:/files ${flags}`);
  expect([runningOn(), runningOn('other')]).toEqual([['w1'], others]);
  await run('lose w1', 'advance 1m');
  expect([runningOn(), runningOn('other')]).toEqual([[], ['w2']]);
  await run('return w1', 'advance 1m');
  expect(runningOn()).toEqual(['w1']);
});

function stockDescription({ description }: Node): Node['description'] {
  return description && { ...description, engine: description.engine && { ...description.engine, labels: {} } };
}
