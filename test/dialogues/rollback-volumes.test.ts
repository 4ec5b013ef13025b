import { afterEach, beforeEach, describe, expect, it } from 'vitest';

import { Deployments } from '../../src/api/index.js';
import { errorText, NEVER } from '../../src/base/index.js';
import { printedIds } from '../../src/cli/swarmctl/losses.test-helper.js';
import { stackFindings } from '../../src/features/deployments/manager/index.js';
import { localVolumeSources } from '../../src/features/data/model/index.js';
import { createClient } from '../../src/rpc/index.js';
import { parseLossIds } from '../../src/specs/losses.js';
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
  await dialogue.answer('deploy --lose PRINTED');
}

function rollBackUnchecked(lose: string[] = []) {
  const { world } = dialogue;
  const request = { stack: 'shop', revision: 1, order: { id: 'back', lose } };
  return world.wait(createClient(Deployments, world.channel()).rollbackStack(request, { signal: NEVER }));
}

const findings = () => dialogue.world.store.view((tx) => stackFindings(tx, dialogue.world.clock.nowMs()));

const mounted = () =>
  dialogue.world.store.view((tx) => localVolumeSources(tx.find('service', by.name('shop_db'))[0]?.spec?.task));

it.each([
  ['without a terminal', [], '', 'pg2'],
  ['with --yes', ['pg2', 'y'], ' --yes', 'pg2'],
  ['with the answer yes', ['y', 'y'], '', 'pg2'],
  ['with the name of the volume', ['pg2', 'y'], '', 'pg'],
  ['with its id', [], ' --lose PRINTED', 'pg'],
])('a rollback to another volume, %s', async (_, answers, flag, volume) => {
  await deploy('db:1', 'pg2');
  const typed = [...answers];
  if (typed.length > 0) dialogue.typed = () => typed.shift() ?? '';
  expect(await dialogue.answer(`stack rollback shop${flag}`)).toContain(SWITCH);
  expect(mounted()).toEqual([volume]);
});

it('takes an id only once, although rollbacks bring the same specs back', async () => {
  await deploy('db:1', 'pg2');
  const ids = new Set<string | undefined>();
  for (const volume of ['pg', 'pg2', 'pg', 'pg2']) {
    const id = printedIds(await dialogue.answer(`service rollback shop_db --lose ${[...ids].join() || 'none'}`));
    expect([id, ids.has(id)]).toEqual([expect.stringContaining('@'), false]);
    ids.add(id);
    await dialogue.answer(`service rollback shop_db --lose ${id}`);
    await dialogue.answer('advance 20s');
    expect(mounted()).toEqual([volume]);
  }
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

it('does not go back by itself to an image that would get the files of the failed one', async () => {
  await deploy('db:bad', 'pg2');
  await dialogue.answer('advance 1m');
  expect([mounted(), await dialogue.answer('images')]).toEqual([['pg2'], expect.not.stringContaining('db:1')]);
  expect(findings()).toMatchObject([
    { code: 'stack-cannot-go-back', why: expect.stringContaining('changed files in volume pg2') },
  ]);
});

it('does not go back by itself to a volume that an earlier deployment has left', async () => {
  // This revision does not run for long enough to become a good one.
  await deploy('db:1', 'pg2');
  await deploy('db:bad', 'pg2');
  await dialogue.answer('advance 1m');
  expect(mounted()).toEqual(['pg2']);
});

it('pauses an update that asks for a rollback, if its tasks may have written to another volume', async () => {
  await dialogue.answer('service create --name kv --image kv:1 --volume kv:/kv --update-on-failure rollback');
  await dialogue.answer('advance 10s');
  await dialogue.answer('service update kv --image db:bad --volume kv2:/kv --lose PRINTED');
  expect(await dialogue.answer('advance 20s')).toContain('update paused');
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
    expect(await dialogue.answer(`service update shop_db ${LABEL} --lose PRINTED`)).toMatch(REFUSAL);
    expect(mounted()).toEqual(['pg2']);
  });

  it('is refused to a client that makes no checks', async () => {
    await leaveFirstNode();
    await expect(rollBackUnchecked()).rejects.toThrow(REFUSAL);
    expect(mounted()).toEqual(['pg2']);
  });

  it('leaves the service on its volume in an automatic rollback', async () => {
    await dialogue.answer('declare web web:1');
    await deploy('db:1', 'pg');
    await dialogue.answer('advance 1m');
    await dialogue.answer('declare web db:bad');
    await leaveFirstNode();
    await dialogue.answer('cluster release');
    await dialogue.answer('advance 1m');
    expect(mounted()).toEqual(['pg2']);
    expect(findings()).toMatchObject([{ code: 'stack-went-back' }]);
  });
});

it('refuses a client that makes no checks, until it names the other volume', async () => {
  await deploy('db:1', 'pg2');
  const refusal = await rollBackUnchecked().then(String, errorText);
  expect([refusal, mounted()]).toEqual([expect.stringContaining(SWITCH), ['pg2']]);
  const lose = parseLossIds(printedIds(refusal));
  expect((await rollBackUnchecked(lose)).outcome.value).toMatchObject({ order: { lose } });
  expect(mounted()).toEqual(['pg']);
});

it('refuses a rollback by label too', async () => {
  await deploy('db:1', 'pg2');
  expect(await dialogue.answer(`service update shop_db ${LABEL}`)).toContain(SWITCH);
  expect(mounted()).toEqual(['pg2']);
  await dialogue.answer(`service update shop_db ${LABEL} --lose PRINTED`);
  expect(mounted()).toEqual(['pg']);
});
