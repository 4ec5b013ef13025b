import { afterEach, beforeEach, expect, it } from 'vitest';

import { containerOfSpec, Deployment_Origin, Deployment_State } from '../../src/api/index.js';
import { deploymentsOf } from '../../src/features/stacks/model/index.js';
import { by } from '../../src/store/index.js';
import { ServiceDialogue } from './dialogue.test-helper.js';

let dialogue: ServiceDialogue;

beforeEach(async () => {
  dialogue = new ServiceDialogue();
  await dialogue.start();
});

afterEach(() => dialogue.stop());

async function deploy(count: number, words: string): Promise<void> {
  for (let at = 0; at < count; at++) await dialogue.answer(`declare s${at} ${words} replicas=0`);
  expect(await dialogue.answer('deploy')).toContain('shop is deployed');
}

const images = () =>
  dialogue.world.store.view((tx) => tx.find('service', by.all())).map(({ spec }) => containerOfSpec(spec?.task)?.image);

it('rolls 197 services back with a record, and prunes any number besides', async () => {
  await deploy(197, 'web:1');
  await deploy(250, 'web:2');
  await dialogue.answer('service update shop_s0 --image web:3');
  expect(await dialogue.answer('stack rollback shop --to 1 --prune')).toContain('shop is rolled back');
  expect(images()).toEqual(Array.from({ length: 197 }, () => 'web:1'));
  expect(dialogue.world.store.view((tx) => deploymentsOf(tx, 'shop').at(-1))).toMatchObject({
    origin: Deployment_Origin.ROLLBACK,
    state: Deployment_State.SUCCEEDED,
    services: { length: 250 },
  });
});

it.each([
  [198, '', '198 services would change, and 197 may'],
  [30, `big.label=${'x'.repeat(30_000)}`, 'bytes'],
])('refuses %i services already in the plan, with the remedy', async (count, label, reason) => {
  await deploy(count, `web:1 ${label}`.trim());
  await deploy(count, `web:2 ${label}`.trim());
  const printed = (await dialogue.answer('stack rollback shop --to 1 --dry-run')).split('\n').at(-2);
  expect(printed).toMatch(new RegExp(`nothing was changed: .*${reason}.*: deploy the files of that version`));
  expect(new Set(images())).toEqual(new Set(['web:2']));
});
