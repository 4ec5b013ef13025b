import { afterEach, beforeEach, expect, it } from 'vitest';

import { localVolumeSources } from '../../src/features/data/model/index.js';
import { by } from '../../src/store/index.js';
import { ServiceDialogue } from './dialogue.test-helper.js';

let dialogue: ServiceDialogue;

beforeEach(async () => {
  dialogue = new ServiceDialogue();
  await dialogue.start();
  await dialogue.answer('nodes w1');
  await dialogue.answer('image db:bad ends=1s exit=1');
  await deploy('db:1', 'pg');
  await dialogue.answer('advance 1m');
});

afterEach(() => dialogue.stop());

async function deploy(image: string, volume: string): Promise<void> {
  const labels = 'com.swarmkit.data=stay com.swarmkit.stack.on-failure=rollback';
  await dialogue.answer(`declare db ${image} volume=${volume} ${labels}`);
  await dialogue.answer('deploy');
}

const mounted = () =>
  dialogue.world.store.view((tx) => localVolumeSources(tx.find('service', by.name('shop_db'))[0]?.spec?.task));

it.each([
  ['n', '', 'pg2'],
  ['y', '', 'pg'],
  ['n', ' --yes', 'pg'],
])('asks at a terminal before a rollback to another volume: %s%s', async (typed, flag, volume) => {
  await deploy('db:1', 'pg2');
  dialogue.typed = typed;
  expect(await dialogue.answer(`stack rollback shop${flag}`)).toContain('changes from volume pg2 to pg');
  expect(mounted()).toEqual([volume]);
});

it('does not call a restored volume empty', async () => {
  for (const command of ['plain w1 pg2', 'plain w1', 'data assign pg2 --node w1 --yes', 'declare db db:1 volume=pg2'])
    await dialogue.answer(command);
  expect(await dialogue.answer('deploy --plan')).toContain('from volume pg to pg2, which has other files');
});

it('does not promise files in a volume that was forgotten', async () => {
  await deploy('db:1', 'pg2');
  await deploy('db:2', 'pg2');
  expect(await dialogue.answer('data forget pg')).not.toContain('swarmctl:');
  expect(await dialogue.answer('stack rollback shop --to 1 --dry-run')).toMatch(
    /from volume pg2 to pg, .*starts EMPTY/,
  );
});

it('does not ask before a rollback that keeps the volumes', async () => {
  await deploy('db:2', 'pg');
  dialogue.typed = 'n';
  expect(await dialogue.answer('stack rollback shop')).toContain('shop is rolled back');
});

it('goes back by itself to the volume that was in use before the failed deployment', async () => {
  await deploy('db:bad', 'pg2');
  await dialogue.answer('advance 1m');
  expect(mounted()).toEqual(['pg']);
});

it('does not go back by itself to a volume that an earlier deployment has left', async () => {
  // This revision does not run for long enough to become a good one.
  await deploy('db:1', 'pg2');
  await deploy('db:bad', 'pg2');
  await dialogue.answer('advance 1m');
  expect(mounted()).toEqual(['pg2']);
});
