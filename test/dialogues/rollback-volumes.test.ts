import { afterEach, beforeEach, describe, expect, it } from 'vitest';

import { Deployments } from '../../src/api/index.js';
import { NEVER } from '../../src/base/index.js';
import { stackFindings } from '../../src/features/deployments/manager/index.js';
import { localVolumeSources } from '../../src/features/data/model/index.js';
import { createClient } from '../../src/rpc/index.js';
import { by } from '../../src/store/index.js';
import { ServiceDialogue } from './dialogue.test-helper.js';

const LABEL = '--add-label com.swarmkit.stack.rollback=1';
const SWITCH = 'shop_db changes from volume pg2 to pg, which has different files';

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

async function deploy(image: string, volume: string, more = ''): Promise<void> {
  const labels = 'com.swarmkit.data=stay com.swarmkit.stack.on-failure=rollback';
  await dialogue.answer(`declare db ${image} volume=${volume} ${labels} ${more}`.trim());
  await dialogue.answer('deploy');
}

function rollBackUnchecked() {
  const { world } = dialogue;
  const request = { stack: 'shop', revision: 1, order: { id: 'back' } };
  return world.wait(createClient(Deployments, world.channel()).rollbackStack(request, { signal: NEVER }));
}

const findings = () => dialogue.world.store.view((tx) => stackFindings(tx, dialogue.world.clock.nowMs()));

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
  expect(await dialogue.answer('deploy --plan')).toContain('from volume pg to pg2, which has different files');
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
  expect(findings()).toMatchObject([{ code: 'stack-went-back', why: expect.stringContaining(SWITCH) }]);
});

it('does not go back by itself to a volume that an earlier deployment has left', async () => {
  // This revision does not run for long enough to become a good one.
  await deploy('db:1', 'pg2');
  await deploy('db:bad', 'pg2');
  await dialogue.answer('advance 1m');
  expect(mounted()).toEqual(['pg2']);
});

describe('a revision whose volume was on a node that is removed', () => {
  const REFUSAL = /shop_db changes from volume pg2 to pg, whose node was removed, so its running tasks would stop/;

  async function leaveFirstNode(): Promise<void> {
    for (const command of ['nodes w2', 'cluster hold']) await dialogue.answer(command);
    await deploy('db:1', 'pg2', 'on=w2');
    for (const command of ['lose w1', 'advance 20s', 'node rm --force w1']) await dialogue.answer(command);
  }

  it('is refused by label', async () => {
    await leaveFirstNode();
    expect(await dialogue.answer(`service update shop_db ${LABEL}`)).toMatch(REFUSAL);
    expect(mounted()).toEqual(['pg2']);
  });

  it('is refused to a client that makes no checks', async () => {
    await leaveFirstNode();
    await expect(rollBackUnchecked()).rejects.toThrow(REFUSAL);
    expect(mounted()).toEqual(['pg2']);
  });

  it('is not chosen by the automatic rollback, and a finding says why', async () => {
    await dialogue.answer('declare web web:1');
    await deploy('db:1', 'pg');
    await dialogue.answer('advance 1m');
    await dialogue.answer('declare web db:bad');
    await leaveFirstNode();
    await dialogue.answer('cluster release');
    await dialogue.answer('advance 1m');
    expect(mounted()).toEqual(['pg2']);
    expect(findings()).toMatchObject([{ code: 'stack-cannot-go-back', why: expect.stringMatching(REFUSAL) }]);
  });
});

it('warns a client that makes no checks of the other volume', async () => {
  await deploy('db:1', 'pg2');
  const { outcome } = await rollBackUnchecked();
  expect(outcome.value).toMatchObject({ volumeSwitches: [SWITCH] });
});

it('warns of the other volume after a rollback by label', async () => {
  await deploy('db:1', 'pg2');
  expect(await dialogue.answer(`service update shop_db ${LABEL}`)).toContain(SWITCH);
  expect(mounted()).toEqual(['pg']);
});
