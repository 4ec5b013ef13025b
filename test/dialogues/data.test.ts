import { afterEach, beforeEach, expect, it } from 'vitest';

import { Control, isOnNode, taskState, TaskState, type Node, type Service, type Task } from '../../src/api/index.js';
import { NEVER } from '../../src/base/index.js';
import { lastBackups } from '../../src/features/backups/model/index.js';
import { labelFindings } from '../../src/features/labels/manager/label-warnings.js';
import { revisionsOf } from '../../src/features/stacks/model/index.js';
import { dataFindings } from '../../src/features/data/manager/index.js';
import { dataRecords, putDataRecord } from '../../src/features/data/model/index.js';
import { createClient } from '../../src/rpc/index.js';
import { SeededRandom } from '../../src/sim/index.js';
import { pinOf, unpinned } from '../../src/specs/data-pin.js';
import { by } from '../../src/store/index.js';
import { ServiceDialogue } from './dialogue.test-helper.js';

const CREATE = 'service create --name db --image db:1 --volume pg:/pg';
const STAY = '--label com.swarmkit.data=stay';

let dialogue: ServiceDialogue;

beforeEach(async () => {
  dialogue = new ServiceDialogue();
  await dialogue.start();
  await run('nodes w1');
});

afterEach(() => dialogue.stop());

async function run(...commands: readonly string[]): Promise<void> {
  for (const command of commands) expect(await dialogue.answer(command)).not.toMatch(/swarmctl: (?!warning)/);
}

const db = (): Service => dialogue.world.store.view((tx) => tx.find('service', by.name('db'))[0]) as Service;
const tasks = (): readonly Task[] => dialogue.world.store.view((tx) => tx.find('task', by.all()));
const runningOn = () => tasks().flatMap((task) => (taskState(task) === TaskState.RUNNING ? task.nodeId : []));
const findings = () =>
  dialogue.world.store.view((tx) => dataFindings(tx, dialogue.world.clock.nowMs(), lastBackups(tx)));

it('moves every pin that a stock leader reads, and fails no update that began before', async () => {
  await run(`${CREATE} ${STAY}`, 'nodes w2', 'service update db --image db:2', 'advance 10s');
  const control = createClient(Control, dialogue.world.channel());
  const { service: read } = await control.getService({ serviceId: db().id }, { signal: NEVER });
  await run('data move pg --to w2');
  const before = tasks().filter(isOnNode);
  expect([db().spec?.task, db().previousSpec?.task, before[0]?.spec].map(pinOf)).toEqual(['w2', 'w2', 'w2']);
  await control.updateService(
    { serviceId: db().id, serviceVersion: read?.meta?.version, spec: read?.spec },
    { signal: NEVER },
  );
  await run('advance 10s');
  expect([pinOf(db().spec?.task), tasks().filter(isOnNode)]).toEqual(['w2', before]);
});

it('makes no revision of a move, and rolls a stack back on the new node', async () => {
  const stack = 'com.docker.stack.namespace=shop,com.swarmkit.stack.revisions=5';
  await run(`${CREATE} ${STAY},${stack}`, 'nodes w2', 'advance 90s', 'service update db --image db:2', 'advance 90s');
  await run('data move pg --to w2', 'advance 90s');
  expect(dialogue.world.store.view((tx) => revisionsOf(tx, 'shop'))).toHaveLength(2);
  await run('stack rollback shop', 'advance 10s');
  expect([runningOn(), pinOf(db().spec?.task)]).toEqual([['w2'], 'w2']);
  expect(await dialogue.answer('images')).toContain('db:1');
});

it('keeps the runs of a cron job with their data', async () => {
  await run(
    'image db:1 ends=1s',
    `${CREATE} --replicas 0 --label "com.swarmkit.data=stay,com.swarmkit.cron=* * * * *"`,
  );
  await run('advance 70s', 'nodes w2', 'node pause w1', 'advance 70s');
  expect(tasks().map(({ status }) => status?.err)).toContain(
    'no suitable node (its volume pg is on w1, which is paused)',
  );
});

it('starts no task early that waits for another service', async () => {
  await run(
    'service create --name init --image init:1 --mode replicated-job',
    `${CREATE} ${STAY},com.swarmkit.after=init`,
  );
  await run('nodes w2', 'data move pg --to w2 --detach', 'advance 20s');
  expect(runningOn()).toEqual(['w1']);
  await run('finish init.0', 'advance 10s');
  expect(runningOn()).toEqual(['w2']);
});

it('tells volumes apart whose names differ in case, and brings those of one task together', async () => {
  await run(`${CREATE} ${STAY}`, 'nodes w2', 'plain w2 PG', 'plain w2', 'data assign PG --node w2 --yes');
  expect(await dialogue.answer('service update db --volume PG:/other')).toContain('on w1, but its volume PG is on w2');
  await run('data move PG --to w1');
  expect(runningOn()).toEqual(['w1']);
});

it('reports a volume that was left behind before it had a record, with a command that fixes it', async () => {
  await run(`${CREATE} --label com.swarmkit.data.keep=false`, 'nodes w2');
  await run('node drain w1 --now', 'advance 10s', 'node activate w1');
  expect(findings()).toEqual([]);
  await run('service update db --label-rm com.swarmkit.data.keep', 'advance 10s');
  expect(findings()).toMatchObject([{ what: 'service db has left pg behind on w1' }]);
  await run(
    `${findings()[0]
      ?.steps.find(({ command }) => command)
      ?.command?.slice(1)
      .join(' ')} --yes`,
    'advance 10s',
  );
  expect([findings(), runningOn()]).toEqual([[], ['w1']]);
});

it('reports what a stock leader has done, and restores the pin', async () => {
  const { world } = dialogue;
  await run(`${CREATE} ${STAY}`, 'nodes w2');
  await world.stepDown();
  const { spec } = db();
  await world.store.update((tx) => tx.update('service', { ...db(), spec: spec && unpinned(spec) }));
  await world.pass(11_000);
  expect(findings()).toMatchObject([{ code: 'data-unpinned' }]);
  world.lead();
  await run('advance 10s');
  expect([findings(), pinOf(db().spec?.task), tasks().length]).toEqual([[], 'w1', 1]);
  await world.store.update((tx) => {
    for (const record of dataRecords(tx)) putDataRecord(tx, new SeededRandom(1), { ...record, nodeId: 'w2' });
  });
  expect(findings()).toMatchObject([{ what: 'service db runs on w1, but its volume pg is on w2' }]);
  expect(await dialogue.answer('data move pg --to w1 --replace')).toContain('first say which one counts');
});

it('assigns a volume to a machine that has joined again, once its earlier task has stopped', async () => {
  await run(`${CREATE} ${STAY}`, 'advance 10s', 'nodes w2', 'lose w1', 'advance 1m');
  const { store } = dialogue.world;
  await store.update((tx) => {
    const [old, anew] = ['w1', 'w2'].map((id) => tx.get('node', id)) as [Node, Node];
    tx.update('node', { ...old, description: anew.description });
  });
  let isRunning = true;
  const earlier = `db.1.${tasks().find(({ nodeId }) => nodeId === 'w1')?.id}`;
  dialogue.world
    .host('w2')
    .executor.localVolumes.addUser(earlier, { volumes: ['pg'], isTask: true, isRunning: () => isRunning });
  expect(await dialogue.answer('data assign pg --node w2 --yes')).toContain('still uses volume pg on w2');
  isRunning = false;
  await run('data assign pg --node w2 --yes', 'advance 10s');
  expect(runningOn()).toContain('w2');
});

it('says where a constraint to one node may come from', async () => {
  await run(`${CREATE} ${STAY} --constraint node.id==w1`, 'nodes w2', 'advance 10s');
  expect(await dialogue.answer('data move pg --to w2')).toContain('a bind mount or a port with an address');
});

it('forgets a volume that only finished runs mount, and does not record it again', async () => {
  const cron = (volume: string) =>
    `--image db:1 --volume ${volume}:/pg --replicas 0 --label "com.swarmkit.data=stay,com.swarmkit.cron=* * * * *"`;
  const records = () => dialogue.world.store.view(dataRecords).map(({ volume, nodeId }) => `${volume} ${nodeId}`);
  await run('image db:1 ends=20s', `service create --name db ${cron('pg')}`, 'advance 70s', 'nodes w2');
  await run('service update db --volume pg2:/pg');
  expect(await dialogue.answer('data forget pg')).toMatch(/service db-\S+ stays with volume pg/);
  await run('advance 30s', 'lose w1', 'advance 16s', 'node rm --force w1', 'data forget pg');
  await run('change-leader', 'advance 1m');
  expect(records()).toEqual(['pg2 w2']);
  await run(`service create --name again ${cron('pg')}`, 'advance 1m');
  expect(records()).toEqual(['pg w2', 'pg2 w2']);
});

it.each([
  ['--volume pg:/pg', '', 1],
  ['--volume pg{{.Task.Slot}}:/pg --replicas 2', '', 1],
  ['--volume pg:/pg --replicas 2', '', 0],
  ['--volume pg:/pg', ',com.swarmkit.data.shared=true', 0],
])('warns of start-first only where tasks do not share the files anyway: %s %s', async (flags, label, count) => {
  const answer = await dialogue.answer(
    `service create --name db --image db:1 --update-order start-first ${flags} ${STAY}${label}`,
  );
  expect(answer.includes('warning: update_config.order is start-first')).toBe(count > 0);
  expect(labelFindings(db())).toEqual([]);
  const overlap = {
    severity: 'note',
    code: 'data-overlap',
    action: expect.stringContaining('com.swarmkit.data.shared'),
  };
  expect(findings()).toMatchObject(count > 0 ? [overlap] : []);
});
