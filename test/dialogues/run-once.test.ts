import { afterEach, beforeEach, expect, it } from 'vitest';

import type { Service } from '../../src/api/index.js';
import { NEVER, SILENT_LOGGER } from '../../src/base/index.js';
import { recoveryMs, runningMs } from '../../src/features/stacks/model/index.js';
import { FindingsWatch } from '../../src/features/findings/manager/index.js';
import { judgeProgress } from '../../src/specs/service-progress.js';
import { by } from '../../src/store/index.js';
import { ServiceDialogue } from './dialogue.test-helper.js';

const SEED = 'service create --name seed --image seed:1 --label com.swarmkit.restart=unless-completed';

let dialogue: ServiceDialogue;

beforeEach(async () => {
  dialogue = new ServiceDialogue();
  await dialogue.start();
  await run('nodes w1 w2');
});

afterEach(() => dialogue.stop());

async function run(...commands: readonly string[]): Promise<void> {
  for (const command of commands) expect(await dialogue.answer(command)).not.toMatch(/swarmctl: /);
}

/** What swarmctl, the revisions and the findings say about the seed. */
async function verdicts(): Promise<object> {
  const { store, clock } = dialogue.world;
  const watch = new FindingsWatch({ store, clock, log: SILENT_LOGGER });
  const findings = (await dialogue.world.wait(watch.list(NEVER))).filter(({ id }) => id.endsWith(':seed'));
  return store.view((tx) => {
    const service = tx.find('service', by.name('seed'))[0] as Service;
    const view = { service, tasks: tx.find('task', by.service(service.id)), nodes: tx.find('node', by.all()) };
    const isSteady = runningMs(tx, service, clock.nowMs()) === Infinity;
    const crashes = recoveryMs(tx, service, clock.nowMs()) !== undefined;
    return { progress: judgeProgress(view, 'end').state, isSteady, crashes, findings };
  });
}

const COMPLETE = { progress: 'settled', isSteady: true, crashes: false, findings: [] };

it('counts as complete everywhere, also after failed attempts', async () => {
  await run(SEED, 'advance 2s', 'fail seed.1', 'advance 10s', 'finish seed.1', 'advance 3m');
  expect(await verdicts()).toEqual(COMPLETE);
});

it('counts as complete when a node on which it has run is drained', async () => {
  await run('image seed:1 ends=1s', `${SEED} --mode global`, 'advance 5s', 'node drain w1 --now', 'advance 3m');
  expect(await verdicts()).toEqual(COMPLETE);
  expect(await dialogue.answer('node activate w1')).not.toContain('seed');
});

it('is restarted if it is a member, because its group needs it', async () => {
  await run(`${SEED} --label com.swarmkit.member-of=db`, 'advance 1m', 'finish seed.1');
  expect(await dialogue.answer('advance 10s')).toContain('seed.1#2  running');
});

it('is restarted if its agent cannot tell why it ended', async () => {
  for (const name of ['w1', 'w2']) {
    const { executor } = dialogue.world.host(name);
    const { intercept } = executor;
    executor.intercept = (controller) => intercept?.(Object.assign(controller, { hasEndedByItself: undefined }));
  }
  await run('image seed:1 ends=1s', SEED);
  expect(await dialogue.answer('advance 10s')).toContain('seed.1#2  running');
});

it.for([
  ['its published port has no task', ['image seed:1 ends=1s', `${SEED} --ports http:80/tcp:8080`]],
  [
    'its end has paused an update',
    [`${SEED} --update-order start-first`, 'advance 1m', 'image seed:2 ends=1s', 'service update seed --image seed:2'],
  ],
] as const)('counts as down if %s', async ([, commands]) => {
  await run(...commands, 'advance 3m');
  expect(await verdicts()).toMatchObject({
    findings: [{ severity: 'critical', what: 'seed does not run', why: expect.stringContaining('exit code 0') }],
  });
});

it('completes an update that fixes a hanging task', async () => {
  await run(SEED, 'advance 1m', 'image seed:2 ends=1s', 'service update seed --image seed:2', 'advance 3m');
  expect(await verdicts()).toEqual(COMPLETE);
});
