import { afterEach, beforeEach, expect, it } from 'vitest';

import { isDrained, taskState, TaskState, type Node } from '../../src/api/index.js';
import { dataRecords } from '../../src/features/data/model/index.js';
import { by } from '../../src/store/index.js';
import { ServiceDialogue } from './dialogue.test-helper.js';

const DRAIN = 'node drain w1 --move-data --yes';
const DONE = 'Node w1 is drained, and can be removed';
const IN_STACK = ',com.docker.stack.namespace=shop';

let dialogue: ServiceDialogue;

beforeEach(async () => {
  dialogue = new ServiceDialogue();
  await dialogue.start();
  await run('nodes w1 cpus=8 disk=ssd');
});

afterEach(() => dialogue.stop());

async function run(...commands: readonly string[]): Promise<string> {
  let output = '';
  for (const command of commands) output += await dialogue.answer(command);
  expect(output).not.toMatch(/swarmctl: (?!warning)/);
  return output;
}

const service = (name: string, flags = '', labels = ''): string =>
  `service create --name ${name} --image db:1 --volume v${name}:/data --label com.swarmkit.data=stay${labels} ${flags}`;
const places = () => Object.fromEntries(dialogue.world.store.view(dataRecords).map((one) => [one.volume, one.nodeId]));
const filesOn = (node: string, volume: string) =>
  dialogue.world.host(node).executor.localVolumes.volumes.get(volume)?.files;
const hasDrained = () => isDrained(dialogue.world.store.view((tx) => tx.get('node', 'w1') as Node));
const runningOn = () =>
  dialogue.world.store
    .view((tx) => tx.find('task', by.all()))
    .flatMap((task) => (taskState(task) === TaskState.RUNNING ? task.nodeId : []))
    .sort();

it('spreads the volumes, keeps a group together, and drains the node', async () => {
  const group = ',com.swarmkit.group=app';
  await run(service('a', '', group), service('b', '', group), service('c'), 'service create --name web --image web:1');
  await run('nodes w2 w3', 'advance 5s');
  const written = [...(filesOn('w1', 'vc') ?? ['missing'])];
  const plan = await run('node drain w1 --move-data --plan');
  expect(plan).toMatch(/va, vb .* w2 +a, b\n.*vc .* w3 +c\n/);
  expect(await dialogue.answer('node drain w1 --move-data')).toContain('confirm with --yes');
  expect(new Set(runningOn())).toEqual(new Set(['w1']));
  expect(await run(DRAIN, 'advance 5s')).toContain(DONE);
  expect([places(), runningOn(), hasDrained()]).toEqual([
    { va: 'w2', vb: 'w2', vc: 'w3' },
    ['w2', 'w2', 'w3', 'w3'],
    true,
  ]);
  expect(filesOn('w3', 'vc')).toEqual(expect.arrayContaining(written));
  expect(await run(DRAIN)).toContain(DONE);
});

it('drains each node in turn, and replaces only the copies that nothing has changed', async () => {
  await run(service('a'), 'nodes w2', 'advance 5s');
  expect(await run(DRAIN)).toContain('swarmctl node activate w1');
  await run('node activate w1', 'advance 5s', DRAIN.replace('w1', 'w2'), 'node activate w2', 'advance 5s');
  expect([places(), filesOn('w1', 'va')?.length]).toEqual([{ va: 'w1' }, 3]);
  filesOn('w2', 'va')?.push('by hand');
  expect(await dialogue.answer(DRAIN)).toContain('w2 has va already');
});

it('starts the volumes of a stack on one node, as far as they fit there', async () => {
  const services = ['a', 'b', 'c', 'd'].map((name) => service(name, '--cpu-reservation 2.5 --detach', IN_STACK));
  await run('nodes w2 w3 w4 cpus=8', ...services, 'advance 5s');
  const { va, vb, vc, vd } = places();
  expect([vb, vc]).toEqual([va, va]);
  expect(vd).toMatch(new RegExp(`^(?!${va})w`));
});

it('lists a cron job in the plan without its runs', async () => {
  await run('image db:1 ends=10s');
  await run(service('a', '--replicas 0', ',com.swarmkit.cron=@daily'), 'service run a', 'advance 30s');
  expect(await run('nodes w2', 'node drain w1 --move-data --plan')).toMatch(/va .* w2 +a\n/);
});

it('adds up the reservations of its moves, and changes nothing unless all fit', async () => {
  await run(service('a', '--cpu-reservation 2'), service('b', '--cpu-reservation 2'), 'nodes w2 cpus=3', 'advance 5s');
  expect(await dialogue.answer(DRAIN)).toMatch(
    /service b could not run on w2[^]*no node fits vb, so nothing was changed/,
  );
  expect(runningOn()).toEqual(['w1', 'w1']);
  await run('nodes w3 cpus=3', DRAIN);
  expect(runningOn()).toEqual(['w2', 'w3']);
});

it.each([
  ['capacity w2 1', 'w2 has 976.6 KiB free'],
  ['node pause w2', 'node w2 is paused'],
  ['userns w2 on', 'userns-remap'],
  ['plain w2 va;plain w2', 'swarmctl data move va --to w2 --replace'],
  ['service scale a=0;service update a --constraint node.labels.disk==ssd', 'service a could not run on w2'],
])('passes over a node after "%s", and says why', async (commands, reason) => {
  await run(service('a'), 'nodes w2', 'nodes w3 disk=ssd', ...commands.split(';'), 'advance 5s');
  expect(await dialogue.answer(`${DRAIN} --to w2`)).toContain(reason);
  await run(DRAIN);
  expect(places()).toEqual({ va: 'w3' });
});

it('keeps replicas with volumes of their own on different nodes', async () => {
  await run('nodes w2', service('a', '--replicas 2').replace('va:', 'va{{.Task.Slot}}:'), 'nodes w3');
  await run(...['b', 'c'].map((name) => service(name, '--constraint node.hostname==w3')), 'advance 5s', DRAIN);
  expect([places()['va1'], places()['va2']].sort((a = '', b = '') => a.localeCompare(b))).toEqual(['w2', 'w3']);
});

it.each([
  ['was removed', ['service rm a']],
  ['has replaced one of them', ['service rm a', service('a', '--volume log2:/log --lose PRINTED', IN_STACK)]],
])('keeps the volumes of a service together that %s', async (_, changes) => {
  await run(service('a', '--volume log:/log', IN_STACK), 'advance 5s', ...changes, 'advance 5s', 'nodes w2 w3', DRAIN);
  expect(places()).toMatchObject({ va: 'w2', log: 'w2' });
});

it('moves the volume of a service without the label', async () => {
  await run('service create --name a --image db:1 --volume va:/data', 'nodes w2', 'advance 5s', DRAIN);
  expect([places(), runningOn()]).toEqual([{ va: 'w2' }, ['w2']]);
});

it.each(
  ['interrupt', 'change-leader'].flatMap((trouble) =>
    [1, 500, 1_500, 2_500, 4_000, 7_000, 9_000].map((ms) => [trouble, ms] as const),
  ),
)('continues after "%s" at %i ms', async (trouble, ms) => {
  await run(service('a'), service('b'), 'nodes w2', 'advance 5s');
  const written = [...(filesOn('w1', 'vb') ?? ['missing'])];
  for (const command of [`${DRAIN} &`, `advance ${ms}ms`, trouble, 'interrupt']) await dialogue.answer(command);
  expect(await run(DRAIN)).toContain(DONE);
  expect([places(), runningOn()]).toEqual([{ va: 'w2', vb: 'w2' }, ['w2', 'w2']]);
  expect(filesOn('w2', 'vb')).toEqual(expect.arrayContaining(written));
});

it('never releases the node while a moved service does not run', async () => {
  await run(service('a'), 'nodes w2', 'advance 5s', 'image db:1 start=1h');
  for (let attempt = 0; attempt < 2; attempt++) {
    const output = await dialogue.answer(`${DRAIN} --timeout 1m`);
    expect([output.includes('do not remove node w1 yet'), output.includes(DONE)]).toEqual([true, false]);
  }
});

it.each([
  [DRAIN, 'the swarm has no other node'],
  [`${DRAIN} --to w1`, '--to: name another node'],
  ['node drain w1 w2 --move-data', 'one node at a time'],
  ['node drain w1 --plan', '--plan: only with --move-data'],
  ['node drain w1 --yes', 'swarmctl node drain w1 --move-data'],
  ['node drain w1 --wait', 'swarmctl node drain w1 --move-data'],
])('refuses "%s"', async (command, reason) => {
  await run(service('a'), 'advance 5s');
  expect(await dialogue.answer(command)).toContain(reason);
  expect([runningOn(), hasDrained()]).toEqual([['w1'], false]);
});

it('advises commands with the id of a node whose hostname another one has too', async () => {
  await run(service('a'), 'advance 5s', 'nodes w2');
  await dialogue.world.store.update((tx) => {
    for (const node of tx.find('node', by.all())) {
      const description = node.description && { ...node.description, hostname: 'twin' };
      tx.update('node', { ...node, description });
    }
  });
  expect(await dialogue.answer('node drain w1')).toContain('swarmctl node drain w1 --move-data');
});
