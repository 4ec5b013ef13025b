import { afterEach, beforeEach, describe, expect, it } from 'vitest';

import {
  create,
  Data,
  DataRecordSchema,
  StoreSnapshotSchema,
  TaskState,
  taskState,
  type Node,
  type Task,
} from '../../src/api/index.js';
import { Code, NEVER, SwarmError } from '../../src/base/index.js';
import { lastBackups } from '../../src/features/backups/model/index.js';
import { dataFindings, dataRemedy, remedyForNode } from '../../src/features/data/manager/index.js';
import {
  DATA_KIND,
  dataRecordIn,
  dataRecords,
  putDataRecord,
  withUnconfirmedRecords,
} from '../../src/features/data/model/index.js';
import { migrate } from '../../src/migrations/index.js';
import { depsFor, withEarlier } from '../../src/migrations/world.test-helper.js';
import { createClient } from '../../src/rpc/index.js';
import { SeededRandom } from '../../src/sim/index.js';
import { by } from '../../src/store/index.js';
import { ServiceDialogue } from './dialogue.test-helper.js';

const creation = (name: string, more = '', stack = 'shop'): string =>
  `service create --name ${name} --image db:1 --volume pg:/pg ` +
  `--label com.swarmkit.data=stay,com.docker.stack.namespace=${stack}${more}`;

let dialogue: ServiceDialogue;

beforeEach(async () => {
  dialogue = new ServiceDialogue();
  await dialogue.start();
  await run('nodes w1', creation('db'), 'nodes w2');
});

afterEach(() => dialogue.stop());

async function run(...commands: readonly string[]): Promise<void> {
  for (const command of commands) expect(await dialogue.answer(command)).not.toContain('swarmctl:');
}

const tasks = (): readonly Task[] => dialogue.world.store.view((tx) => tx.find('task', by.all()));
const runningOn = () => tasks().flatMap((task) => (taskState(task) === TaskState.RUNNING ? task.nodeId : []));
const waiting = () => tasks().find((task) => taskState(task) < TaskState.RUNNING) as Task;
const findings = () =>
  dialogue.world.store.view((tx) => dataFindings(tx, dialogue.world.clock.nowMs(), lastBackups(tx)));
const volumesOn = (node: string) => dialogue.world.host(node).executor.localVolumes;

/** Runs the first command of the first finding. */
async function followAdvice(): Promise<void> {
  await run(
    `${findings()[0]
      ?.steps.find(({ command }) => command)
      ?.command?.slice(1)
      .join(' ')} --yes`,
    'advance 10s',
  );
}

/** Leaves what release 0.9.0 stores, and starts a new leader. */
async function upgrade(nodeId = 'w1', earlierNodeIds: string[] = []): Promise<void> {
  const { world } = dialogue;
  await world.stepDown();
  const record = withEarlier(create(DataRecordSchema, { volume: 'pg', nodeId }), { earlierNodeIds });
  await world.store.update((tx) => putDataRecord(tx, new SeededRandom(1), record));
  await migrate(depsFor(world.store));
  for (const node of ['w1', 'w2']) delete volumesOn(node).volumes.get('pg')?.stamp;
  world.lead();
  await run('advance 10s');
}

describe('a record of an earlier release', () => {
  it('adopts the volume that is there, and restarts nothing', async () => {
    await run('advance 5s');
    await upgrade();
    expect([tasks().length, runningOn(), findings()]).toEqual([1, ['w1'], []]);
  });

  it('guards that volume before any task has started again', async () => {
    await run('service scale db=0', 'advance 5s');
    await upgrade();
    await run('wipe w1 pg', 'plain w1 pg', 'plain w1', 'service scale db=1', 'advance 10s');
    expect([runningOn(), findings()]).toMatchObject([[], [{ code: 'data-made-anew', severity: 'critical' }]]);
  });

  it('makes no empty volume where there is none', async () => {
    await run('service scale db=0', 'advance 5s', 'wipe w1 pg');
    await upgrade();
    await run('service scale db=1', 'advance 10s');
    expect([volumesOn('w1').volumes.size, findings()]).toMatchObject([0, [{ code: 'data-missing' }]]);
  });

  it('marks the sources of its moves as outdated', async () => {
    await run('data move pg --to w2');
    await upgrade('w2', ['w1']);
    expect(volumesOn('w1').volumes.get('pg')?.stamp?.movedTo).toBe('w2');
  });
});

describe('a swarm that is restored from before a move', () => {
  async function restoreAfter(...commands: readonly string[]): Promise<void> {
    const { world } = dialogue;
    await run('advance 5s');
    const backup = world.store.view(dataRecords);
    await run(...commands, 'service scale db=0', 'advance 10s');
    await world.store.update((tx) => backup.forEach((record) => putDataRecord(tx, new SeededRandom(1), record)));
    await run('service scale db=1', 'advance 10s');
  }

  it('starts nothing on the source, and names the node with the newer files', async () => {
    await restoreAfter('data move pg --to w2');
    expect([runningOn(), findings()]).toMatchObject([[], [{ code: 'data-outdated' }]]);
    expect(await dialogue.answer('data move pg --to w2 --replace')).toContain('is outdated');
    expect(await dialogue.answer('data assign pg --node w1')).toContain('OLDER copy');
    await followAdvice();
    expect([runningOn(), findings()]).toEqual([['w2'], []]);
  });

  it.each([
    ['never had the volume', [], ['data move pg --to w2']],
    [
      'had the source of a move',
      ['data move pg --to w2', 'data move pg --to w1 --replace'],
      ['data move pg --to w2 --replace'],
    ],
    [
      'had a copy that was given up, and is used again',
      ['data move pg --to w2', 'data assign pg --node w1 --yes'],
      ['data assign pg --node w2 --yes'],
    ],
    [
      'had a copy that was given up, and then replaced',
      ['data move pg --to w2', 'data assign pg --node w1 --yes'],
      ['data move pg --to w2 --replace'],
    ],
    ['got the volume from a third node', ['nodes w3'], ['data move pg --to w3', 'data move pg --to w2']],
  ])('calls the newer files no old copy, on a node that %s', async (_, beforeBackup, afterBackup) => {
    await run(...beforeBackup);
    await restoreAfter(...afterBackup);
    expect(await dialogue.answer('data ls --old')).not.toMatch(/^pg +w2/m);
    expect(await dialogue.answer('data assign pg --node w2')).toMatch(
      /Tasks will use the copy of pg on w2, which has the newer files/,
    );
  });

  it('does not describe a copy by an outdated record while the recorded node is down', async () => {
    await run('data move pg --to w2', 'data assign pg --node w1 --yes', 'advance 5s', 'lose w1', 'advance 1m');
    await restoreAfter('data assign pg --node w2 --yes');
    expect(await dialogue.answer('data assign pg --node w2')).toContain('Tasks will use the volume pg that w2 has.');
  });

  it('does the same for a node that was down when its volume was given up', async () => {
    await restoreAfter('lose w1', 'advance 1m', 'data assign pg --node w2 --yes', 'advance 1m', 'return w1');
    expect([runningOn(), findings()]).toMatchObject([[], [{ code: 'data-outdated' }]]);
  });
});

describe('a swarm that is restored while no stamp tells of the newer copy', () => {
  /** w1 is down all the time, and so is never told. */
  async function restoreAfter(...commands: readonly string[]): Promise<void> {
    const { world } = dialogue;
    await run('nodes w3', 'advance 5s');
    const resources = world.store.view((tx) => tx.find('resource', by.resourceKind(DATA_KIND)));
    await run('lose w1', 'advance 1m', ...commands, 'advance 10s', 'service scale db=0', 'advance 10s');
    await run('lose w2', 'advance 1m');
    await world.stepDown();
    const restored = withUnconfirmedRecords(create(StoreSnapshotSchema, { resources: [...resources] })).resources;
    await world.store.update((tx) =>
      restored.forEach((one) => putDataRecord(tx, new SeededRandom(1), dataRecordIn(one))),
    );
    world.lead();
    await run('return w1', 'advance 1m', 'service scale db=1 --detach', 'advance 1m');
    expect([runningOn(), waiting().status?.err]).toEqual([[], expect.stringContaining('w2 may have newer files')]);
  }

  it('waits for all nodes, and then for the choice between the copies', async () => {
    await restoreAfter('data assign pg --node w2 --yes');
    await run('return w2', 'advance 1m');
    expect([runningOn(), findings()]).toMatchObject([[], [{ code: 'data-outdated' }]]);
    await followAdvice();
    expect([runningOn(), findings()]).toEqual([['w2'], []]);
  });

  it('offers no empty volume for a missing one while a node may have its files', async () => {
    await restoreAfter('data assign pg --node w2 --yes');
    await run('wipe w1 pg', 'service update db --force --detach', 'advance 1m');
    const texts = [waiting().status?.err, ...findings().map(({ why, action }) => `${why}; ${action}`)];
    expect(texts).toEqual([expect.stringContaining('bring back w2'), expect.stringContaining('w2 may have newer')]);
    expect(texts.join()).not.toContain('data assign pg --node w1');
    await run('return w2', 'advance 1m');
    await followAdvice();
    expect([runningOn(), findings()]).toEqual([['w2'], []]);
  });

  it('moves nothing meanwhile, because the copy would count as the newest', async () => {
    await restoreAfter('data assign pg --node w2 --yes');
    expect(await dialogue.answer('data move pg --to w3')).toContain('w2 may have newer files');
    await run('advance 1m');
    expect(runningOn()).toEqual([]);
  });

  it('takes the recorded copy only from a user who names the other', async () => {
    await restoreAfter('data assign pg --node w2 --yes');
    await run('return w2', 'advance 1m');
    const { world } = dialogue;
    const request = { volumes: ['pg'], nodeId: 'w1' };
    await expect(
      world.wait(createClient(Data, world.channel()).assignData(request, { signal: NEVER })),
    ).rejects.toThrow(/pg on w2 has the newer files.* --lose pg@/);
    await run('data assign pg --node w1 --yes', 'advance 1m');
    expect([runningOn(), findings()]).toEqual([['w1'], []]);
  });

  it.each(['return w2', 'node rm w2', 'data assign pg --node w1 --yes'])(
    'starts after %s if there is none',
    async (way) => {
      await restoreAfter();
      await run(way, 'advance 1m');
      expect([runningOn(), findings()]).toEqual([['w1'], []]);
    },
  );
});

it('offers the older copy of a volume that was removed after a move', async () => {
  await run(
    'data move pg --to w2',
    'service scale db=0',
    'advance 5s',
    'wipe w2 pg',
    'service scale db=1',
    'advance 5s',
  );
  expect(findings()[0]?.action.replace(/ of \d[^,]*/, ' of TIME')).toBe(
    'if w1 still has its older copy of TIME, to go back to that: swarmctl data assign pg --node w1; ' +
      'to start with an empty volume: swarmctl data assign pg --node w2',
  );
  await followAdvice();
  expect([runningOn(), findings()]).toEqual([['w1'], []]);
});

it.each([
  ['was removed', ['service scale db=0', 'advance 5s', 'wipe w3 pg', 'service scale db=1']],
  ['is on a node that is down', ['lose w3']],
  ['is on a node that was removed', ['lose w3', 'advance 1m', 'node rm --force w3']],
])('offers each older copy of a volume that %s, the newest first', async (_, commands) => {
  await run('nodes w3', 'data move pg --to w2', 'advance 2m', 'data move pg --to w3', ...commands, 'advance 1m');
  const both = /data assign pg --node w2;.*data assign pg --node w1(;|$)/;
  const { store } = dialogue.world;
  expect(store.view((tx) => dataRemedy(tx, waiting(), lastBackups(tx))?.action)).toMatch(both);
  if (commands.includes('lose w3'))
    expect(store.view((tx) => remedyForNode(tx, 'w3', lastBackups(tx)).action)).toMatch(both);
  await run('data assign pg --node w2 --yes', 'advance 10s');
  expect(runningOn()).toContain('w2');
});

it('lists a volume that was recreated as such, while no task needs it', async () => {
  await run('advance 5s', 'service scale db=0', 'advance 5s', 'wipe w1 pg', 'plain w1 pg', 'plain w1');
  expect(await dialogue.answer('data ls')).toMatch(/pg +w1 +made anew/);
  expect(findings()).toMatchObject([{ code: 'data-made-anew' }]);
});

it('notices a volume that is removed while the image of its task is pulled', async () => {
  await run('advance 5s', 'service scale db=0', 'advance 5s');
  dialogue.world.script = () => ({ prepareMs: 30_000 });
  await run('service scale db=1', 'advance 10s', 'wipe w1 pg', 'advance 1m');
  expect([runningOn(), findings()]).toMatchObject([[], [{ code: 'data-made-anew' }]]);
});

it('starts a task on a disk that has no space for a stamp', async () => {
  volumesOn('w2').stamps.write = () => Promise.reject(new SwarmError(Code.RESOURCE_EXHAUSTED, 'no space left'));
  await run('service rm db', 'advance 5s', 'data assign pg --node w2 --yes', creation('db'), 'advance 10s');
  expect([runningOn(), findings()]).toEqual([['w2'], []]);
});

it('waits for the container of a task that the leader has forgotten', async () => {
  let isRunning = true;
  volumesOn('w1').addUser('old.1.forgotten', { volumes: ['pg'], isTask: true, isRunning: () => isRunning });
  await run('advance 5s', 'service update db --force', 'advance 1m');
  expect(waiting().status?.err).toContain('container old.1.forgotten, which is not a task of this node, still uses');
  isRunning = false;
  await run('advance 10s');
  expect(runningOn()).toEqual(['w1']);
});

it('names the command for a machine that has joined anew', async () => {
  const { store } = dialogue.world;
  await run('advance 5s', 'lose w1', 'advance 1m');
  expect(store.view((tx) => dataRemedy(tx, waiting(), lastBackups(tx))?.action)).toContain('bring w1 back');
  await store.update((tx) => {
    const [old, anew] = ['w1', 'w2'].map((id) => tx.get('node', id)) as [Node, Node];
    tx.update('node', { ...old, description: anew.description });
  });
  await run('advance 5s');
  expect(waiting().status?.err).toContain('on an earlier node named w2: see swarmctl data assign pg --node w2');
  expect(findings()).toMatchObject([{ code: 'data-node-rejoined' }]);
  await followAdvice();
  expect(runningOn()).toContain('w2');
});

it('advises a restore for a volume whose node was removed, and says what an assignment risks', async () => {
  const remedy = () => dialogue.world.store.view((tx) => dataRemedy(tx, waiting(), lastBackups(tx))?.action);
  const assign =
    'this continues without a restore, and starts EMPTY unless NODE has the files: swarmctl data assign pg --node NODE';
  await run('advance 5s', 'lose w1', 'advance 1m', 'node rm --force w1', 'advance 10s');
  expect(remedy()).toBe(`the node of pg was removed; it has no backup of its own; see swarmctl data ls; ${assign}`);
  // Like the job of a restored volume, it has not run yet.
  await run(`${creation('job', ',com.swarmkit.backup.of=pg,com.swarmkit.cron=@yearly')} --replicas 0`);
  expect(remedy()).toBe(`the node of pg was removed; if it has a backup: swarmctl data restore pg; ${assign}`);
});

it('says of a new backup job only that it has not run, because an earlier job may have', async () => {
  await run(`${creation('job', ',com.swarmkit.backup.of=pg,com.swarmkit.cron=@yearly')} --replicas 0`);
  const listed = await dialogue.answer('data ls');
  expect(listed).toMatch(/none by this job.*\n.*job has not run yet.*swarmctl data snapshots pg/);
  expect(listed).not.toContain('was restored');
});
