import { afterEach, beforeEach, expect, it } from 'vitest';

import { TaskState, type Service, type Task } from '../../src/api/index.js';
import { NEVER, SILENT_LOGGER } from '../../src/base/index.js';
import { serviceRow, taskRow } from '../../src/dashboard/rows-of.js';
import { FindingsWatch } from '../../src/features/findings/manager/index.js';
import { WAITS_LABEL } from '../../src/specs/labels.js';
import { judgeProgress } from '../../src/specs/service-progress.js';
import { by } from '../../src/store/index.js';
import { ServiceDialogue } from './dialogue.test-helper.js';

const JOB = 'service create --name migrate --mode replicated-job --restart-condition none --image';
const WEB = 'service create --name web --label com.swarmkit.after=migrate --image';
const FAILED = 'waits for job migrate, which failed';

let dialogue: ServiceDialogue;

beforeEach(async () => {
  dialogue = new ServiceDialogue();
  await dialogue.start();
  await run('nodes w1', 'image good ends=1s', 'image bad ends=1s exit=1');
});

afterEach(() => dialogue.stop());

async function run(...commands: readonly string[]): Promise<void> {
  for (const command of commands) expect(await dialogue.answer(command)).not.toMatch(/swarmctl: (?!warning)/);
}

function web(): { readonly service: Service; readonly tasks: readonly Task[] } {
  return dialogue.world.store.view((tx) => {
    const service = tx.find('service', by.name('web'))[0] as Service;
    return { service, tasks: tx.find('task', by.service(service.id)) };
  });
}

async function finding(): Promise<string | undefined> {
  const { store, clock } = dialogue.world;
  const watch = new FindingsWatch({ store, clock, log: SILENT_LOGGER });
  const found = (await dialogue.world.wait(watch.list(NEVER))).find(({ id }) => id === 'service:web');
  return found && `${found.severity} ${found.code}: ${found.why}`;
}

it('tells what first tasks wait for, and reports no outage', async () => {
  await run(`${WEB} web:1`, 'advance 30s');
  expect(await finding()).toBe('note order-waits: it waits for migrate, which does not exist');
  await run('advance 2m');
  expect(await finding()).toBe('warning order-waits: it waits for migrate, which does not exist');
  await run(`${JOB} bad`, 'advance 5s');
  expect(await finding()).toBe(`warning order-failed: it ${FAILED}`);
  expect(web().tasks.map((task) => taskRow(task)?.error)).toEqual([FAILED]);
  expect(judgeProgress({ ...web(), nodes: [] }, 'forward')).toMatchObject({ state: 'failed', failure: FAILED });
  await run('service update migrate --image good', 'advance 5s');
  expect(await finding()).toBeUndefined();
});

it('tells what an update waits for, and why it was rolled back', async () => {
  await run(`${JOB} good`, `${WEB} web:1 --update-on-failure rollback`, 'advance 10s');
  await run('service update migrate --image bad', 'service update web --image web:2');
  expect(serviceRow(web().service).update?.waits).toBe('waits for job migrate');
  await run('advance 10s');
  expect(await finding()).toBe('warning update-rolled-back: it waited for job migrate, which failed');
});

const [OLD, NEW] = ['a', 'b'].map((digit) => `@sha256:${digit.repeat(64)}`);

it.each([
  [`app:1${OLD}`, `app:1${OLD}`, `app:1${NEW}`],
  ['app:1', `app:1${OLD}`, `app:2${NEW}`],
  [`app:1${OLD}`, 'app:1', 'app:2'],
])('does not count a run of %s for an update from %s to %s', async (job, from, to) => {
  await run(`${JOB} ${job}`, `${WEB} ${from}`, 'advance 2s', 'finish migrate.0', 'advance 5s');
  await run(`service update web --image ${to}`, 'advance 6s');
  expect(web().service.updateStatus?.message).toContain('still has the old image');
  await run(`service update migrate --image ${to}`, 'advance 2s', 'finish migrate.0', 'advance 10s');
  expect(web().service.updateStatus?.message).toBe('update completed');
});

it('takes over tasks that a stock leader has started, and leaves no record behind', async () => {
  const { world } = dialogue;
  const records = (): number => world.store.view((tx) => tx.count('resource'));
  await run(`${WEB} web:1`);
  await world.stepDown();
  for (const task of web().tasks)
    await world.store.update((tx) => tx.update('task', { ...task, desiredState: TaskState.RUNNING }));
  world.lead();
  await run('advance 2s', 'fail web.1', 'advance 10s');
  expect(await dialogue.answer('images')).toBe('web.1#2   web:1\n');
  expect(web().tasks.map(({ annotations }) => annotations?.labels[WAITS_LABEL])).toEqual([undefined, undefined]);
  expect(records()).toBe(1);
  await run('service rm web');
  expect(records()).toBe(0);
});

it('keeps waiting while first tasks are rejected and replaced', async () => {
  await run('image web:1 missing', `${JOB} bad`, `${WEB} web:1`, 'advance 20s', 'image web:1', 'advance 1m');
  expect(await dialogue.answer('images')).toBe('ok\n');
  await run('service update migrate --image good', 'advance 5s');
  expect(await dialogue.answer('images')).toContain('web:1');
});

it('warns of an unknown name in a plan', async () => {
  const plan = await dialogue.answer(
    'service plan --name shop_web --image web:1 --label com.swarmkit.after=db,com.docker.stack.namespace=shop',
  );
  expect(plan).toContain('there is no service shop_db or db yet');
});

it('takes the whole deployment back if data arrive during its wait, and lets no rollback start its code', async () => {
  const inStack = '--label com.docker.stack.namespace=shop,com.swarmkit.stack.on-failure=rollback';
  await run('secret create key --label com.swarmkit.versions=3 --file one', 'image late ends=60s exit=1');
  await run(`${JOB} good ${inStack}`, `${WEB} web:1 --secret key ${inStack}`, 'advance 1m');
  await run('secret update key --file two', 'service update migrate --image late', 'service update web --image web:2');
  await run('secret update key --file three', 'advance 3m');
  expect(web().service.spec?.task?.runtime.value).toMatchObject({ image: 'web:1' });
  await run('service update web --add-label com.swarmkit.stack.rollback=2', 'advance 10s');
  expect(web().service.updateStatus?.message).toBe(`update paused: it ${FAILED}`);
  expect(await dialogue.answer('images')).toMatch(/^\S+ +web:1\n$/);
});
