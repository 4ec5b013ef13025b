import { afterEach, beforeEach, expect, it } from 'vitest';

import { Control } from '../../src/api/index.js';
import { NEVER } from '../../src/base/index.js';
import { createClient } from '../../src/rpc/index.js';
import { by } from '../../src/store/index.js';
import { ServiceDialogue } from './dialogue.test-helper.js';

const BAD = ['service update web --image bad', 'advance 20s'];
/** Writes the current spec again, as a repeated `docker stack deploy` does. `swarmctl` would write nothing. */
const AGAIN = 'again';
const BACK = ['service rollback web', 'advance 1m'];

let dialogue: ServiceDialogue;

beforeEach(async () => {
  dialogue = new ServiceDialogue();
  await dialogue.start();
  await run('nodes w1', 'image bad start=3s unhealthy', 'image worse start=3s unhealthy');
});

afterEach(() => dialogue.stop());

async function run(...commands: readonly string[]): Promise<void> {
  for (const command of commands) {
    if (command === AGAIN) await writeAgain();
    else expect(await dialogue.answer(command)).not.toMatch(/swarmctl: (?!warning)/);
  }
}

async function writeAgain(): Promise<void> {
  const { world } = dialogue;
  const { id, meta, spec } = world.store.view((tx) => tx.find('service', by.name('web')))[0]!;
  const request = { serviceId: id, serviceVersion: meta!.version!, spec: spec! };
  await world.wait(createClient(Control, world.channel()).updateService(request, { signal: NEVER }));
}

async function runningImages(): Promise<readonly string[]> {
  return [...(await dialogue.answer('images')).matchAll(/ {2}(\S+)$/gm)].map(([, image = '']) => image);
}

it.each([
  ['the same bad version again', 'pause', [...BAD, AGAIN, 'advance 20s', ...BACK]],
  ['another bad version', 'pause', [...BAD, 'service update web --image worse', 'advance 20s', ...BACK]],
  ['a change of the bad version', 'pause', [...BAD, 'service update web --label-add a=b', 'advance 20s', ...BACK]],
  ['the same bad version a second later', 'rollback', ['service update web --image bad', 'advance 1s', AGAIN]],
  [
    'another bad version a second later',
    'rollback',
    ['service update web --image worse', 'advance 1s', 'service update web --image bad'],
  ],
  ['a good version twice', 'pause', ['service update web --image web:2', 'advance 1m', AGAIN, 'advance 1m', ...BACK]],
])('goes back to the version that served after %s, with the failure action %s', async (_, action, commands) => {
  await run(
    `service create --name web --image web:1 --replicas 2 --update-parallelism 1 --update-on-failure ${action}`,
  );
  await run('advance 1m', ...commands, 'advance 2m');
  expect(await runningImages()).toEqual(['web:1', 'web:1']);
});

it('goes back to a version whose update has paused, if it has served since', async () => {
  await run('service create --name web --image web:1', 'advance 1m', 'service update web --image web:2', 'advance 3s');
  await run('fail web.1', 'advance 1m');
  expect(await dialogue.answer('service inspect web')).toContain('paused');
  await run(...BAD, ...BACK);
  expect(await runningImages()).toEqual(['web:2']);
});

it('goes back past a version whose only task has crashed again and again', async () => {
  await run('image crash ends=3s exit=1', 'service create --name web --image web:1', 'advance 1m');
  await run('service update web --image crash', 'advance 10s');
  while ((await runningImages()).length === 0) await run('advance 1s');
  await run(...BAD, ...BACK);
  expect(await runningImages()).toEqual(['web:1']);
});
