import { afterEach, beforeEach, describe, expect, it } from 'vitest';

import { containerOfSpec, Deployments, nameOf } from '../../src/api/index.js';
import { NEVER } from '../../src/base/index.js';
import { createClient } from '../../src/rpc/index.js';
import { pinOf } from '../../src/specs/data-pin.js';
import { by } from '../../src/store/index.js';
import { shopSpec } from './deployments.test-helper.js';
import { ServiceDialogue } from './dialogue.test-helper.js';

const CALL = { signal: NEVER };
const IN_STACK = '--label com.docker.stack.namespace=shop';

let dialogue: ServiceDialogue;

beforeEach(async () => {
  dialogue = new ServiceDialogue();
  await dialogue.start();
  await run('nodes w1; declare web web:1 key=one; deploy; advance 1m; declare web web:2 key=one; deploy');
});

afterEach(() => dialogue.stop());

async function run(commands: string): Promise<string> {
  let printed = '';
  for (const command of commands.split('; ')) printed += await dialogue.answer(command);
  expect(printed).not.toContain('swarmctl:');
  return printed;
}

const leader = () => createClient(Deployments, dialogue.world.channel());
const services = () => dialogue.world.store.view((tx) => tx.find('service', by.all()));
const images = () => Object.fromEntries(services().map((one) => [nameOf(one), containerOfSpec(one.spec?.task)?.image]));

const declared = { items: [{ object: { case: 'service' as const, value: shopSpec('db', 'db:1') } }], prune: true };
const order = { id: 'mine' };

const WAYS = {
  deployment: {
    plan: () => leader().planStack(ReadableStream.from([{ stack: 'shop', declared }]), CALL),
    send: (basis: string) =>
      leader().deployStack(ReadableStream.from([{ stack: 'shop', declared, order, basis }]), CALL),
  },
  rollback: {
    plan: () => leader().planRollback({ stack: 'shop', revision: 1, prune: true }, CALL),
    send: (basis: string) => leader().rollbackStack({ stack: 'shop', revision: 1, prune: true, order, basis }, CALL),
  },
};

describe.each(Object.entries(WAYS))('the plan of a %s', (_name, way) => {
  const plan = async () => (await dialogue.world.wait<{ readonly basis: string }>(way.plan())).basis;
  const send = async (basis: string) => (await dialogue.world.wait(way.send(basis))).outcome;

  it.each([
    'declare api api:1; deploy',
    'declare web web:2 key=two; deploy',
    'service update shop_web --image web:3',
    'service scale shop_web=2',
    'service rm shop_web',
    `service create --name shop_new --image new:1 ${IN_STACK}`,
    'stack rollback shop',
  ])('is outdated after: %s', async (commands) => {
    const basis = await plan();
    await run(commands);
    const before = images();
    expect([(await send(basis)).case, images()]).toEqual(['outdated', before]);
  });

  it("holds through the swarm's own work, and through changes of other stacks", async () => {
    await run('declare cron cron:1 once replicas=0 com.swarmkit.cron=@hourly; image cron:1 ends=1s');
    await run('declare kv kv:1 volume=kv on=w2 com.swarmkit.data=stay; declare web web:3 key=one; deploy --detach');
    const pin = () => pinOf(services().find((one) => nameOf(one) === 'shop_kv')?.spec?.task);
    const [basis, count] = [await plan(), services().length];
    expect(pin()).toBe('');
    await run('nodes w2; advance 61m; change-leader; advance 10s; fail shop_web.1; advance 10s');
    expect([pin(), services().length]).toEqual([expect.stringMatching(/./), count + 1]);
    await run('service create --name other --image other:1');
    expect((await send(basis)).case).toBe('accepted');
  });

  it('gives a repeated order its own deployment, also under the next leader', async () => {
    const basis = await plan();
    const first = await send(basis);
    await run('change-leader; advance 10s');
    expect([first.case, await send(basis)]).toMatchObject(['accepted', { case: 'accepted', value: { number: 3 } }]);
  });

  it('does not bind a client that sends no basis', async () => {
    await run('service scale shop_web=2');
    expect((await send('')).case).toBe('accepted');
  });
});

it('plans again for a deployment that has waited while another took its turn', async () => {
  await run('image web:3 start=10s; declare web web:3 key=one; deploy &; advance 1s');
  await run('declare web web:4 key=one; deploy &; advance 1s; deploy &');
  const printed = await run('advance 1m');
  expect(printed.match(/shop has changed since the plan was made|shop is deployed/g)).toEqual([
    'shop is deployed',
    'shop is deployed',
    'shop has changed since the plan was made',
    'shop is deployed',
  ]);
});

it('shows a rollback again and asks again, for the revision that it chose first', async () => {
  await run('declare db db:1 com.swarmkit.member-of=db; deploy; advance 1m; declare db db:1; deploy; advance 1m');
  const answers = [Promise.withResolvers<string>(), Promise.withResolvers<string>()];
  const unasked = [...answers];
  dialogue.typed = () => unasked.shift()?.promise ?? '';
  expect(await run('stack rollback shop --prune &; advance 1s')).not.toContain('shop_api');
  await run('declare api api:1; deploy; advance 1m');
  answers[0]?.resolve('y');
  expect(await run('advance 1s')).toMatch(/this is the new plan\nrevision 3 [^]*shop_api: is removed/);
  answers[1]?.resolve('n');
  await dialogue.answer('advance 1s');
  expect([unasked, images()]).toMatchObject([[], { shop_api: 'api:1' }]);
});
