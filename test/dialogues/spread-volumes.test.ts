import { afterEach, beforeEach, describe, expect, it } from 'vitest';

import { NAMESPACE_LABEL, taskState, TaskState } from '../../src/api/index.js';
import { backupFindings } from '../../src/features/backups/manager/backup-findings.js';
import { BACKUP_OF_LABEL, lastBackups } from '../../src/features/backups/model/index.js';
import { dataFindings } from '../../src/features/data/manager/index.js';
import { dataRecords, leftCopies } from '../../src/features/data/model/index.js';
import { CRON_LABEL, DATA_KEEP_LABEL, DEFAULTS_LABEL } from '../../src/specs/labels.js';
import { by } from '../../src/store/index.js';
import { ServiceDialogue } from './dialogue.test-helper.js';

const OF_STACK = `--label ${NAMESPACE_LABEL}=shop`;
const OF_COMPOSE = `${OF_STACK} --label ${DEFAULTS_LABEL}=true`;
const ONE_PER_NODE = '--replicas-max-per-node 1';
const PER_SLOT = '--volume kv-{{.Task.Slot}}:/kv';

let dialogue: ServiceDialogue;

beforeEach(async () => {
  dialogue = new ServiceDialogue();
  await dialogue.start();
  await run('nodes w1 w2 w3');
});

afterEach(() => dialogue.stop());

async function run(...commands: readonly string[]): Promise<void> {
  for (const command of commands) expect(await dialogue.answer(command)).not.toContain('swarmctl:');
  await dialogue.answer('advance 10s');
}

const create = (flags: string) => run(`service create --name shop_kv --image kv:1 ${flags}`);
const recorded = () => dialogue.world.store.view(dataRecords).map(({ volume }) => volume);
const homeOf = (name: string) => dialogue.world.store.view(dataRecords).find(({ volume }) => volume === name)?.hostname;
const findings = () => dialogue.world.store.view((tx) => dataFindings(tx, 0, lastBackups(tx)));

/** The host name of each slot's running task. */
function places(): Record<string, string | undefined> {
  return dialogue.world.store.view((tx) => {
    const running = tx.find('task', by.all()).filter((task) => taskState(task) === TaskState.RUNNING);
    return Object.fromEntries(running.map(({ slot, nodeId }) => [slot, tx.get('node', nodeId)?.description?.hostname]));
  });
}

describe('a Compose service without the label for data', () => {
  it.each([
    ['a limit for each node', `--replicas 3 ${ONE_PER_NODE} ${PER_SLOT}`, ['kv-1', 'kv-2', 'kv-3']],
    ['a preference', `--replicas 2 --placement-pref spread=node.labels.zone ${PER_SLOT}`, ['kv-1', 'kv-2']],
    ['a cache on each node too', `--replicas 2 ${ONE_PER_NODE} ${PER_SLOT} --volume cache:/cache`, ['kv-1', 'kv-2']],
    ['one replica', `${ONE_PER_NODE} --volume kv:/kv`, ['kv']],
    ['a volume that is named after the node', '--volume kv:/kv --volume tmp-{{.Node.Hostname}}:/tmp', ['kv']],
  ])('returns to its volumes if it has %s', async (_shape, flags, volumes) => {
    await create(`${OF_COMPOSE} ${flags}`);
    const before = places();
    expect(recorded()).toEqual(volumes);
    await run('service scale shop_kv=0', 'nodes w4 w5 w6');
    await run(`service create --name other --image web:1 --constraint node.hostname==${before[1]}`);
    await run(`service scale shop_kv=${Object.keys(before).length}`, 'service rm other');
    expect(places()).toEqual(before);
  });

  it('gets its records while it runs, and keeps its tasks', async () => {
    await create(`${OF_STACK} --label ${DATA_KEEP_LABEL}=false --replicas 2 ${ONE_PER_NODE} ${PER_SLOT}`);
    expect(recorded()).toEqual([]);
    const tasks = await dialogue.answer('tasks');
    await run(`stock shop_kv ${DATA_KEEP_LABEL}=true`, 'change-leader');
    expect(recorded()).toEqual(['kv-1', 'kv-2']);
    expect(await dialogue.answer('tasks')).toBe(tasks);
  });

  it('spreads again when its single replica is scaled up, and the plan knows that', async () => {
    await create(`${OF_COMPOSE} ${ONE_PER_NODE} --volume kv:/kv`);
    const plan = await dialogue.answer('service plan shop_kv --replicas 3');
    for (const node of ['w1', 'w2', 'w3'].filter((name) => name !== places()[1])) expect(plan).toContain(node);
    await dialogue.answer('service scale shop_kv=3 --lose PRINTED');
    await run();
    expect(new Set(Object.values(places()))).toEqual(new Set(['w1', 'w2', 'w3']));
    expect(recorded()).toEqual([]);
  });

  it('stays with the copy of the replica that is left after scaling down', async () => {
    await create(`${OF_COMPOSE} --replicas 3 ${ONE_PER_NODE} --volume kv:/kv`);
    await run('service scale shop_kv=1');
    const before = places();
    await run('service update shop_kv --force');
    expect(places()).toEqual(before);
    expect(dialogue.world.store.view(dataRecords)).toMatchObject([
      { volume: 'kv', hostname: Object.values(before)[0] },
    ]);
  });

  it.each([
    ['has ended before', ['fail shop_kv.1']],
    ['has a new leader', ['change-leader']],
    ['had to leave its node', ['node drain FIRST --now', 'node activate FIRST']],
    ['was scaled to zero', ['service scale shop_kv=0']],
  ])('returns to the copy of its first replica, even if that %s', async (_what, commands) => {
    await create(`${OF_COMPOSE} ${ONE_PER_NODE} --volume kv:/kv`);
    const first = places()[1] ?? '';
    for (const command of ['service scale shop_kv=2 --lose PRINTED', ...commands, 'service scale shop_kv=1']) {
      await dialogue.answer(command.replace('FIRST', first));
      await run('advance 1m');
    }
    expect(Object.values(places())).toEqual([first]);
    const [record] = dialogue.world.store.view(dataRecords);
    expect(record?.hostname).toBe(first);
    const left = record ? leftCopies(record).map(({ hostname }) => hostname) : [];
    expect(left).not.toContain(first);
    expect(left).not.toEqual([]);
  });

  it('keeps a record that the user has made', async () => {
    await create(`${OF_COMPOSE} --replicas 2 --placement-pref spread=node.labels.zone --volume kv:/kv`);
    await run('data assign kv --node w1 --yes');
    expect(recorded()).toEqual(['kv']);
  });

  it('ties no volume that a global service mounts too', async () => {
    await run('service create --name agent --image web:1 --mode global --volume kv:/kv');
    await create(`${OF_COMPOSE} ${ONE_PER_NODE} --volume kv:/kv`);
    expect(recorded()).toEqual([]);
  });

  it('loses its records once it says that they are caches', async () => {
    await create(`${OF_COMPOSE} ${ONE_PER_NODE} --volume kv:/kv`);
    expect(await dialogue.answer('data forget kv')).toContain(`give it the label ${DATA_KEEP_LABEL}=false`);
    await run(`service update shop_kv --label-add ${DATA_KEEP_LABEL}=false`);
    expect(recorded()).toEqual([]);
  });
});

it('names the volume of a new replica that lacks the backups of the others', async () => {
  await create(`${OF_COMPOSE} ${ONE_PER_NODE} ${PER_SLOT}`);
  const job = `--volume kv-1:/kv --label ${BACKUP_OF_LABEL}=kv-1 --label ${CRON_LABEL}=@yearly`;
  await dialogue.answer(`service create --name backup --image restic --replicas 0 --restart-condition none ${job}`);
  const missing = () =>
    dialogue.world.store
      .view((tx) => backupFindings(tx, 0))
      .flatMap(({ code, what }) => (code === 'backup-missing' ? what : []));
  expect(missing()).toEqual([]);
  expect(await dialogue.answer('service scale shop_kv=2')).toContain('gets kv-2, which no job backs up');
  expect(missing()).toEqual(['volume kv-2 gets no backups, unlike kv-1']);
});

describe('the volume of a slot that scaling has removed', () => {
  beforeEach(() => create(`${OF_COMPOSE} --replicas 3 ${ONE_PER_NODE} ${PER_SLOT}`));

  it('is named by the command, and listed without its service until the slot is back', async () => {
    const said = await dialogue.answer('service scale shop_kv=2');
    expect(said).toMatch(new RegExp(`warning: kv-3 on ${homeOf('kv-3')} [^]*swarmctl service scale shop_kv=3`));
    expect(said).not.toMatch(/kv-[12]/);
    expect(await dialogue.answer('data ls')).toMatch(/kv-2 .*shop_kv.*\n.*kv-3 +w\d +ready, left by scaling +\d/);
    await run('service scale shop_kv=3');
    expect(await dialogue.answer('data ls')).not.toContain('left by');
    expect(await dialogue.answer('service scale shop_kv=0')).not.toContain('warning');
    expect(await dialogue.answer('data ls')).not.toContain('left by');
  });

  it('is not said to stop the service when its node is drained', async () => {
    await dialogue.answer('service scale shop_kv=2');
    expect(await dialogue.answer(`node drain ${homeOf('kv-3')} --now`)).not.toContain('cannot run');
    expect(findings()).toMatchObject([{ code: 'data-stranded', severity: 'note' }]);
  });

  it('leaves a drained node, although each other node has a replica', async () => {
    await dialogue.answer('service scale shop_kv=2');
    const said = await dialogue.answer(`node drain ${homeOf('kv-3')} --move-data --yes`);
    expect(said).toContain('can be removed');
    expect(said).not.toMatch(/kv-3 .*shop_kv/);
  });
});

describe('a drain with --move-data', () => {
  it('waits for no replica whose volume it has not moved, also when it is repeated', async () => {
    await create(`${OF_COMPOSE} --replicas 3 ${ONE_PER_NODE} ${PER_SLOT}`);
    const drain = `node drain ${homeOf('kv-1')} --move-data --yes --timeout 2m`;
    await run('nodes w4', `lose ${homeOf('kv-2')}`, 'advance 1m');
    expect(await dialogue.answer(drain)).toContain('can be removed');
    expect(places()[1]).toBe('w4');
    expect(await dialogue.answer(drain)).toContain('can be removed');
    await run('lose w4', 'advance 1m');
    expect(await dialogue.answer(drain)).toContain('do not remove node');
  });
});

describe.each([
  ['a spread service', `${OF_COMPOSE} ${ONE_PER_NODE}`],
  ['a plain service', ''],
])('a replica of %s that has its own copy', (_, flags) => {
  beforeEach(() => create(`${flags} --replicas 2 --volume kv:/kv`));

  it('waits for its node, although another is free, and returns to it', async () => {
    const before = places();
    await run(`lose ${before[2]}`, 'advance 1m', 'change-leader');
    expect(await dialogue.answer('task why shop_kv.2')).toContain(
      `its copy of volume kv is on ${before[2]}, which is down`,
    );
    await run(`return ${before[2]}`, 'advance 1m', 'service update shop_kv --force');
    expect(places()).toEqual(before);
  });

  it.each([`service update shop_kv --label-add ${DATA_KEEP_LABEL}=false`, 'node rm NODE'])(
    'starts elsewhere after %s',
    async (command) => {
      const lost = places()[2] ?? '';
      await run(`lose ${lost}`, 'advance 1m');
      await dialogue.answer(command.replace('NODE', lost));
      await run();
      expect(await dialogue.answer('service ls')).toContain('2/2');
    },
  );

  it('is not left behind by a drain that would move it', async () => {
    const before = places();
    const said = await dialogue.answer(`node drain ${before[2]} --move-data --yes`);
    expect(said).toContain(`each node has its own copy, which cannot be moved. If that is a cache, add the label`);
    await run();
    expect(places()).toEqual(before);
  });

  it('finds its copy again after all were stopped', async () => {
    const before = new Set(Object.values(places()));
    await run('service scale shop_kv=0', 'nodes w4 w5 w6');
    await run('service scale shop_kv=2');
    expect(new Set(Object.values(places()))).toEqual(before);
  });
});
