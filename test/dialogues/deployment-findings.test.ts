import { afterEach, beforeEach, expect, it } from 'vitest';

import { unhealthyText, withoutHealthReport, type Finding } from '../../src/api/index.js';
import { NEVER, SILENT_LOGGER } from '../../src/base/index.js';
import { snapshotOf } from '../../src/features/alerts/manager/snapshot.js';
import type { Target } from '../../src/features/alerts/manager/target.js';
import { findingsResponse, FindingsWatch, listedWith } from '../../src/features/findings/manager/index.js';
import { findingFrom } from '../../src/features/findings/manager/wire.js';
import { isPreview } from '../../src/features/previews/model/records.js';
import { deployShop, type Images } from './deployments.test-helper.js';
import { ServiceDialogue } from './dialogue.test-helper.js';

const BY_ANN = 'ann@laptop deployed commit abc123';
const BACK = 'go back: swarmctl stack rollback shop --to 1';

let dialogue: ServiceDialogue;

beforeEach(async () => {
  dialogue = new ServiceDialogue();
  await dialogue.start();
  await run('nodes w1', 'image good ends=1s', 'image bad ends=1s exit=1');
  await run('image crash ends=1s exit=3', 'image crash2 ends=1s exit=4');
});

afterEach(() => dialogue.stop());

async function run(...commands: readonly string[]): Promise<void> {
  for (const command of commands) expect(await dialogue.answer(command)).not.toMatch(/swarmctl: (?!warning)/);
}

async function deploy(images: Images, labels = {}, time = '1m'): Promise<void> {
  await deployShop(dialogue.world, images, labels);
  await run(`advance ${time}`);
}

/** As a manager that has just started sees them. */
function findings(): Promise<readonly Finding[]> {
  const { store, clock } = dialogue.world;
  return dialogue.world.wait(new FindingsWatch({ store, clock, log: SILENT_LOGGER }).list(NEVER));
}

async function codes(): Promise<readonly string[]> {
  return (await findings()).map(({ severity, code, subject }) => `${severity} ${code} ${subject}`);
}

function alertSnapshot(found: readonly Finding[]) {
  const { store, clock } = dialogue.world;
  const at = { nowMs: clock.nowMs(), monotonicMs: clock.monotonicMs() };
  return store.view((tx) => snapshotOf(tx, { name: 'ops', minSeverity: 'warning' } as Target, found, at, isPreview));
}

it('names the migration that hangs', async () => {
  await deploy({});
  await deploy({ migrate: 'endless', web: 'web:2' }, {}, '20m');
  expect((await findings()).find(({ code }) => code === 'order-waits')?.action).toBe(
    'if it takes too long, see swarmctl service ps shop_migrate, and swarmctl service logs shop_migrate; shop_web then continues automatically',
  );
});

it.each([
  ['crash', 'see swarmctl service logs web, then correct the change and update the service again'],
  ['absent', 'correct the change and update the service again'],
])('points to the logs of an update to %s that was rolled back, if there are any', async (image, action) => {
  await run('image absent missing', 'service create --name web --image web:1 --update-on-failure rollback');
  await run('advance 10s', `service update web --image ${image}`, 'advance 1m');
  expect(await findings()).toMatchObject([{ code: 'update-rolled-back', action }]);
});

it('has one finding for a failed migration, with the cause, the author and the way back', async () => {
  await deploy({});
  await deploy({ migrate: 'bad', web: 'web:2', worker: 'worker:2' });
  const found = await findings();
  expect(found).toMatchObject([
    {
      id: 'service:shop_migrate',
      severity: 'warning',
      code: 'deployment-failed',
      what: 'job shop_migrate failed in the deployment of shop',
      why: `it ended with exit code 1; shop_web, shop_worker are held back; no service is down; ${BY_ANN}`,
      action: `see swarmctl service logs shop_migrate, then correct it and deploy again; or ${BACK}`,
      stack: 'shop',
      taskId: expect.any(String),
    },
  ]);
  expect(found[0]?.event).toBeUndefined();
  await run('service scale shop_db=2', 'advance 20m');
  expect(await codes()).toEqual(['warning deployment-failed shop_migrate']);
});

it('keeps the rest of the reason where the report of a health check is left out, as in alerts', async () => {
  await deploy({});
  await deploy({ migrate: 'bad', web: 'web:2' });
  const { store } = dialogue.world;
  const [{ taskId = '' } = {}] = await findings();
  const err = unhealthyText({ test: ['CMD', 'check'], exitCode: 1, output: 'denied; sesame' });
  await dialogue.world.wait(
    store.update((tx) => {
      const task = tx.get('task', taskId);
      if (task?.status !== undefined) tx.update('task', { ...task, status: { ...task.status, err } });
    }),
  );
  const why = (await findings())[0]?.why ?? '';
  expect(why).toContain('denied; sesame');
  expect(withoutHealthReport(why)).toBe(
    `shop_web is held back; no service is down; ${BY_ANN}; dockerexec: unhealthy container`,
  );
});

it.each([
  ['a deployment', () => deploy({ web: 'web:2' }), []],
  ['a fixed job', () => run('service update shop_migrate --image good', 'advance 1m'), []],
  ['a rollback', () => run('stack rollback shop --to 1'), ['note job-failed shop_migrate']],
])('ends the finding with %s', async (_name, repair, left) => {
  await deploy({});
  await deploy({ migrate: 'bad', web: 'web:2' });
  await repair();
  expect(await codes()).toEqual(left);
});

it('says which services are down, and keeps one id through further attempts', async () => {
  await deploy({});
  const ids = new Set<string>();
  for (const web of ['crash', 'crash2']) {
    await deploy({ web, worker: 'worker:2' }, {}, '1s');
    for (let second = 0; second < 60; second += 2) {
      await run('advance 2s');
      for (const { id } of alertSnapshot(await findings()).wanted) ids.add(id);
    }
  }
  expect([...ids]).toEqual(['service:shop_web']);
  const [found] = await findings();
  expect(found?.what).toBe('shop_web failed in the deployment of shop, and is down');
  expect(found?.action).toContain(BACK);
});

it('does not end the alert of a second failed service that it stands for', async () => {
  await deploy({});
  await deploy({ web: 'crash', worker: 'crash' });
  const found = await findings();
  expect(found).toMatchObject([{ what: expect.stringContaining('and shop_web, shop_worker are down') }]);
  expect([...alertSnapshot(found).currentIds]).toEqual(['service:shop_web', 'service:shop_worker']);
});

it('loses no alert behind a cause that wants none', async () => {
  const quiet = { migrate: { 'com.swarmkit.alerts': 'off' } };
  await deploy({}, quiet);
  await deploy({ migrate: 'bad', web: 'web:2' }, quiet);
  expect(alertSnapshot(await findings()).wanted.map(({ id }) => id)).toEqual(['service:shop_web']);
});

it('does not blame the deployment for what happens after its service has recovered', async () => {
  await deploy({ web: 'crash' }, {}, '2m');
  expect(await findings()).toMatchObject([{ code: 'deployment-failed', action: expect.stringMatching(/again$/) }]);
  await run('image crash', 'advance 10m');
  expect(await codes()).toEqual([]);
  await run('lose w1', 'advance 2m');
  expect(await codes()).toContain('critical service-down shop_web');
});

it('leaves a deployment that the swarm has taken back to one finding, with its author', async () => {
  const back = { web: { 'com.swarmkit.stack.on-failure': 'rollback' } };
  await deploy({}, back);
  await deploy({ migrate: 'bad', web: 'web:2' }, back);
  expect(await codes()).toEqual(['warning stack-went-back shop', 'note job-failed shop_migrate']);
  expect((await findings())[0]?.why).toContain(BY_ANN);
});

it.each(['crash', 'web:2'])('does not count failures of a replaced version while %s waits', async (web) => {
  await deploy({});
  await deploy({ web: 'crash' });
  await run('service rollback shop_web', 'advance 15s');
  await deploy({ migrate: 'bad', web }, {}, '15s');
  expect(await codes()).toEqual(['warning deployment-failed shop_migrate']);
});

it('gives a version a clean slate when it is deployed again', async () => {
  await run('service create --name web --image web:1', 'advance 5s', 'service update web --image crash', 'advance 25s');
  await run('service update web --image web:1', 'advance 5s', 'image crash');
  await run('service update web --image crash', 'advance 20s');
  expect(await codes()).toEqual([]);
});

it('advises service rollback only while it leads to a version that ran', async () => {
  await deploy({});
  await run('service update shop_db --image crash', 'advance 1m');
  expect((await findings())[0]?.action).toContain('go back: swarmctl service rollback shop_db');
  await run('service update shop_db --image crash2', 'advance 1m');
  expect((await findings())[0]?.action).toContain('go back: swarmctl service rollback shop_db');
  // This update completes before its task fails.
  await run('image late ends=20s exit=3', 'service update shop_db --image late', 'advance 1m');
  await run('service update shop_db --image crash2', 'advance 1m');
  expect((await findings())[0]?.action).toContain(BACK);
});

it('lists a cause before its consequences without a record too, also for clients', async () => {
  await run('image late ends=30s exit=1');
  await run('service create --name app --image web:1 --label com.swarmkit.after=web');
  await run('service create --name web --image web:1 --label com.swarmkit.after=migrate', 'advance 5s');
  await run('service create --name migrate --mode replicated-job --restart-condition none --image late', 'advance 1m');
  const received = listedWith(findingsResponse(await findings()).findings.map(findingFrom), []);
  expect(received.map(({ code, subject }) => `${code} ${subject}`)).toEqual([
    'job-failed migrate',
    'order-failed web',
    'order-failed app',
  ]);
});

it('raises no lasting warning and no alert for a web service with uploads that starts first', async () => {
  const flags = '--volume uploads:/uploads --label com.swarmkit.data=stay --update-order start-first';
  await run(`service create --name web --image web:1 ${flags}`, 'advance 10s');
  await run('service update web --image web:2', 'advance 20m');
  const found = await findings();
  expect(found.filter(({ severity }) => severity !== 'note')).toEqual([]);
  expect(await codes()).toContain('note data-overlap web');
  expect(alertSnapshot(found).wanted).toEqual([]);
});
