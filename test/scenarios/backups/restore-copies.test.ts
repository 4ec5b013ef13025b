import { describe, expect, it } from 'vitest';

import { create, DataLoss_Fate, minuteText, msFromTimestamp, StoreSnapshotSchema } from '../../../src/api/index.js';
import { restores } from '../../../src/features/backups/manager/restore-records.js';
import { DAY_MS } from '../../../src/base/index.js';
import {
  dataRecord,
  dataRecordIn,
  dataResourceName,
  putDataRecord,
  withUnconfirmedRecords,
} from '../../../src/features/data/model/index.js';
import { withEarlier } from '../../../src/migrations/world.test-helper.js';
import { SeededRandom } from '../../../src/sim/random.js';
import { by } from '../../../src/store/index.js';
import { RestoreSwarm } from './restore-swarm.js';

const { DELETED, LEFT_BEHIND, SET_ASIDE } = DataLoss_Fate;
const RESTORE = 'data restore shop_pg --yes';
const UNDO = 'data restore shop_pg --undo --yes';

/** The volume `shop_pg` on w2 has a row that its backup lacks. */
async function begin() {
  const swarm = await RestoreSwarm.start();
  swarm.home.executor.localVolumes.volumes.get('shop_pg')?.files.push('later');
  const run = async (command: string) => {
    const started = swarm.begin(command);
    const { code, out, err } = await started.end();
    expect(code, err).toBe(0);
    return { said: (out + err).replaceAll(/\s+/g, ' '), losses: started.terminal.losses };
  };
  const rejoin = async (): Promise<void> => {
    swarm.home.wipe();
    swarm.cluster.start(swarm.home);
    await swarm.cluster.step(10_000);
  };
  const bringBack = async (): Promise<void> => {
    swarm.cluster.start(swarm.home);
    await swarm.cluster.step(30_000);
  };
  const standings = async () => {
    const copies = JSON.parse((await swarm.succeed('data ls --old --json')).out) as Record<string, string>[];
    return copies.map(({ name = '', hostname, standing = '' }) =>
      [name.replace(/-\d.*/, ''), hostname, standing.replace('COPY_STANDING_', '')].join(' '),
    );
  };
  return { swarm, run, rejoin, bringBack, standings };
}

describe('a node that joins again', () => {
  it('keeps its files through a restore onto it, a prune and an undo', async () => {
    const { swarm, run, rejoin } = await begin();
    await swarm.lose(swarm.home);
    expect((await run('node rm w2')).losses).toContainEqual(
      expect.objectContaining({ name: 'shop_pg', hostname: 'w2', isUncertain: true }),
    );
    await rejoin();
    const { said, losses } = await run(`${RESTORE} --to w2`);
    expect(losses).toMatchObject([{ fate: SET_ASIDE, name: 'shop_pg', hostname: 'w2', isUncertain: false }]);
    expect(said).toContain('swarmctl data assign shop_pg --node w2');
    expect((await run('data prune --yes')).losses).toEqual([]);
    await run(UNDO);
    expect(swarm.found('shop_pg')).toContain('later');
  });

  it('has an old copy that can be pruned, if it was lost as the target of a move', async () => {
    const { swarm, run, rejoin, standings } = await begin();
    const { volumes } = swarm.home.executor.localVolumes;
    await run('data move shop_pg --to w3');
    const move = swarm.begin('data move shop_pg --to w2 --replace');
    await swarm.until('the copy has begun', () => volumes.has('shop_pg') && !volumes.get('shop_pg')?.stamp);
    await swarm.lose(swarm.home);
    expect((await move.end()).code).toBe(1);
    await run('node rm w2');
    await rejoin();
    expect((await swarm.run('data move shop_pg --to w2')).err).toContain('w2 has shop_pg already');
    expect(await standings()).toEqual(['shop_pg w2 UNKNOWN']);
    expect((await run('data prune --yes')).said).toContain('keep shop_pg on w2');
    expect((await run('data prune shop_pg --node w2 --yes')).said).toContain('deleted shop_pg on w2');
  });

  it('loses nothing by an assignment to it', async () => {
    const { swarm, run, rejoin, standings } = await begin();
    await swarm.lose(swarm.home);
    await run('node rm w2');
    await rejoin();
    expect((await run('data assign shop_pg --node w2 --yes')).losses).toEqual([]);
    expect(await standings()).toEqual([]);
  });

  it.each(['before', 'after'])('%s a restore elsewhere is told so, and an undo finds its copy', async (when) => {
    const { swarm, run, rejoin } = await begin();
    await swarm.lose(swarm.home);
    await run('node rm w2');
    if (when === 'before') await rejoin();
    await run(`${RESTORE} --to w3`);
    if (when === 'after') await rejoin();
    expect(swarm.home.executor.localVolumes.volumes.get('shop_pg')?.stamp).toMatchObject({
      movedTo: 'w3',
      departure: { backupMs: expect.any(Number) },
    });
    await run(UNDO);
    expect([swarm.machineOf('shop_pg').name, swarm.found('shop_pg')]).toEqual([
      'w2',
      expect.arrayContaining(['later']),
    ]);
  });

  it('has its files found although an earlier release has recorded them under its old id', async () => {
    const { swarm, run, rejoin } = await begin();
    const before = swarm.cluster.view((tx) => dataRecord(tx, 'shop_pg'));
    await swarm.lose(swarm.home);
    await run('node rm w2');
    await rejoin();
    await run(`${RESTORE} --to w2`);
    const update = swarm.cluster.leader?.life?.node.store()?.update((tx) => {
      const record = dataRecord(tx, 'shop_pg');
      if (record?.undo === undefined || before?.check === undefined) throw new Error('it was not restored');
      const { nodeId, hostname, volume, check } = before;
      const replaced = { nodeId, hostname, volume, stampId: check.stampId, restoreId: record.undo.restoreId };
      putDataRecord(tx, new SeededRandom(1), withEarlier({ ...record, copies: [], undo: undefined }, { replaced }));
    });
    await swarm.cluster.wait(update ?? Promise.resolve());
    // The next leader migrates the record, and looks when the node connects, as after the upgrade.
    swarm.cluster.crash(swarm.cluster.manager, 'process');
    swarm.cluster.start(swarm.cluster.manager);
    await swarm.cluster.step(30_000);
    await run(UNDO);
    expect(swarm.found('shop_pg')).toContain('later');
  });
});

describe('a node that returns after a restore', () => {
  it('has what was written after the backup, which goes only after a warning', async () => {
    const { swarm, run, bringBack } = await begin();
    await swarm.lose(swarm.home);
    expect((await run(RESTORE)).losses).toMatchObject([{ fate: LEFT_BEHIND, hostname: 'w2', isUncertain: true }]);
    await bringBack();
    const content = 'what was written after the backup of 2026-01-02 03:00 UTC';
    expect((await run('data ls')).said).toContain(content);
    expect((await swarm.run('cluster doctor --json')).out).toContain(`shop_pg on w2 has ${content}`);
    expect((await run('data prune --yes')).said).toMatch(/keep shop_pg on w2: .* data restore shop_pg --undo/);
    expect(swarm.files('shop_pg', swarm.home)).toContain('later');
    const { losses } = await run('data prune shop_pg --yes');
    expect(losses).toMatchObject([{ fate: DELETED, hostname: 'w2', isUncertain: false, remedyCommand: '' }]);
    expect((await swarm.run('cluster doctor --json')).out).not.toContain('data-newer-copy');
  });

  it("is forgotten by the doctor's command if its copy was removed at the engine", async () => {
    const { swarm, run, bringBack } = await begin();
    await swarm.lose(swarm.home);
    await run(RESTORE);
    await bringBack();
    swarm.home.executor.localVolumes.volumes.delete('shop_pg');
    expect((await run('data prune shop_pg --node w2')).said).toContain('shop_pg on w2 was removed already');
    expect((await swarm.run('cluster doctor --json')).out).not.toContain('data-newer-copy');
    expect((await swarm.run('data prune shop_pg --node w2')).err).toContain('found no old copy shop_pg on w2');
  });
});

it('names every node that must be back for the undo that it advises', async () => {
  const { swarm, run } = await begin();
  await run('data move shop_pg --to w3');
  await swarm.lose(swarm.home);
  await swarm.lose(swarm.spare);
  await run('node rm w3 --force');
  expect((await run('data restore --stack shop --allow-empty --yes')).said).toMatch(
    /to return to it when w2 is back and w3 has joined again: swarmctl data restore shop_.* --undo/,
  );
});

describe('a swarm that is restored from before a move', () => {
  const NEWER = /w3 has newer files of shop_pg than w2: .* swarmctl data assign shop_pg --node w3/;

  /** The record names w2, the newest files are on w3, and both nodes are down. */
  async function beginOutdated(before: readonly string[] = []) {
    const begun = await begin();
    const { swarm, run } = begun;
    for (const command of before) await run(command);
    await swarm.cluster.step(5_000);
    const record = swarm.cluster.view((tx) => dataRecord(tx, 'shop_pg'));
    await run('data move shop_pg --to w3 --replace');
    await swarm.cluster.step(5_000);
    swarm.spare.executor.localVolumes.volumes.get('shop_pg')?.files.push('newest');
    await swarm.lose(swarm.home);
    await swarm.lose(swarm.spare);
    const store = swarm.cluster.leader?.life?.node.store();
    const update = store?.update((tx) => record && putDataRecord(tx, new SeededRandom(1), record));
    await swarm.cluster.wait(update ?? Promise.resolve());
    const plan = async (command: string) => {
      const { out, err } = await swarm.run(command);
      return (out + err).replaceAll(/\s+/g, ' ');
    };
    const refusal = async (command: string) => {
      const { code, err } = await swarm.run(command);
      expect(code, err).toBe(1);
      return err.replaceAll(/\s+/g, ' ');
    };
    return { ...begun, plan, refusal };
  }

  it.each([
    ['never had the volume', []],
    ['had the source of a move', ['data move shop_pg --to w3', 'data move shop_pg --to w2 --replace']],
  ])('names the newer copy before a return to the older one, on a node that %s', async (_, before) => {
    const { swarm, run, bringBack, plan, refusal } = await beginOutdated(before);
    await run(RESTORE);
    await bringBack();
    expect(await refusal(UNDO)).toMatch(/shop_pg on w2 is outdated by a copy on w3.*: first bring back or remove w3/);
    swarm.cluster.start(swarm.spare);
    await swarm.cluster.step(30_000);
    expect(await refusal(UNDO)).toMatch(NEWER);
    expect(await plan('data assign shop_pg --node w2')).toMatch(NEWER);
    const pruned = await plan('data prune --yes');
    expect(pruned).toContain('keep shop_pg on w3: it has the newer files that have taken the place of those on w2');
    expect(pruned).not.toContain('no other copy has');
    expect((await run('data assign shop_pg --node w3 --yes')).said).not.toContain('has newer files');
    await swarm.cluster.step(30_000);
    expect(swarm.found('shop_pg')).toContain('newest');
  });

  it('returns to the older copy once the node with the newer one is removed', async () => {
    const { swarm, run, bringBack } = await beginOutdated();
    await run(RESTORE);
    await bringBack();
    await run('node rm w3');
    expect((await run(UNDO)).said).toContain('warning: shop_pg on w2 is outdated by a copy on w3');
    expect(swarm.found('shop_pg')).toContain('later');
  });

  it('refuses to undo a restore onto the outdated copy, until the newer one is pruned', async () => {
    const { swarm, run, bringBack, refusal } = await beginOutdated();
    await bringBack();
    await run(RESTORE);
    expect(await refusal(UNDO)).toContain('is outdated by a copy on w3');
    swarm.cluster.start(swarm.spare);
    await swarm.cluster.step(30_000);
    const said = await refusal(UNDO);
    expect(said).toMatch(NEWER);
    await run(`${/swarmctl (data prune shop_pg --node \w+)/.exec(said)?.[1]} --yes`);
    await run(UNDO);
    expect(swarm.found('shop_pg')).toContain('later');
  });

  it.each([RESTORE, 'data restore --all --yes'])('refuses %s until tasks use the newer copy', async (command) => {
    const { swarm, run, bringBack, refusal } = await beginOutdated();
    swarm.cluster.start(swarm.spare);
    await bringBack();
    // As when the source of the move has become its standby copy.
    if (command !== RESTORE) swarm.home.executor.localVolumes.volumes.delete('shop_pg');
    expect(await refusal(command)).toMatch(NEWER);
    await run('data assign shop_pg --node w3 --yes');
    await swarm.cluster.step(30_000);
    await run(RESTORE);
    await run(UNDO);
    expect(swarm.found('shop_pg')).toContain('newest');
  });
});

describe('a swarm that is restored while no stamp tells of the newer copy', () => {
  /** The record names w2, which was down when the volume went to w3. Both are down. */
  async function beginUnconfirmed() {
    const begun = await begin();
    const { swarm, run } = begun;
    const { cluster } = swarm;
    await cluster.step(5_000);
    const resources = cluster.view((tx) => [...tx.find('resource', by.name(dataResourceName('shop_pg')))]);
    await swarm.lose(swarm.home);
    await run(`${RESTORE} --to w3`);
    swarm.spare.executor.localVolumes.volumes.get('shop_pg')?.files.push('newest');
    await swarm.lose(swarm.spare);
    const restored = withUnconfirmedRecords(create(StoreSnapshotSchema, { resources })).resources.map(dataRecordIn);
    await cluster.wait(
      cluster.store.update((tx) => restored.forEach((record) => putDataRecord(tx, new SeededRandom(1), record))),
    );
    cluster.crash(cluster.manager, 'process');
    cluster.start(cluster.manager);
    await cluster.step(60_000);
    return begun;
  }

  it('undoes no restore while a node is silent, and then leads to the newer copy', async () => {
    const { swarm, run, bringBack } = await beginUnconfirmed();
    await run(`${RESTORE} --to w4`);
    await bringBack();
    expect(await swarm.run(UNDO)).toMatchObject({ code: 1, err: expect.stringMatching(/w3\s+may\s+have\s+newer/) });
    swarm.cluster.start(swarm.spare);
    await swarm.cluster.step(30_000);
    const { code, err } = await swarm.run(UNDO);
    expect(code).toBe(1);
    await run(`${/swarmctl (data assign shop_pg --node \w+)/.exec(err)?.[1]} --yes`);
    await swarm.cluster.step(30_000);
    expect(swarm.found('shop_pg')).toContain('newest');
  });

  it('names the newer copy as a loss if both nodes were removed, and have joined again', async () => {
    const { swarm, run, rejoin } = await beginUnconfirmed();
    for (const node of ['w2', 'w3']) await run(`node rm ${node}`);
    await swarm.cluster.step(10_000);
    swarm.spare.wipe();
    swarm.cluster.start(swarm.spare);
    await rejoin();
    const { losses } = await run('data assign shop_pg --node w2 --yes');
    expect(losses).toMatchObject([{ fate: LEFT_BEHIND, hostname: 'w3', id: expect.stringMatching(/^shop_pg@/) }]);
  });
});

describe('the source of a move', () => {
  it('is offered instead of an older backup when the target is lost', async () => {
    const { run, swarm } = await begin();
    await run('data move shop_pg --to w3');
    const beforeQuestion = async () => (await swarm.begin('data restore shop_pg').end()).err.replaceAll(/\s+/g, ' ');
    const backUpAt = (time: string) => (swarm.snapshots = swarm.snapshots.map((snapshot) => ({ ...snapshot, time })));
    backUpAt('2019-01-01T00:00:00Z');
    expect(await beforeQuestion()).not.toContain('data assign');
    await swarm.lose(swarm.spare);
    await run('node rm w3 --force');
    backUpAt('2021-01-01T00:00:00Z');
    expect(await beforeQuestion()).not.toContain('data assign');
    backUpAt('2019-01-01T00:00:00Z');
    const said = await beforeQuestion();
    expect(said).toContain('warning: w2 still has shop_pg as of its move');
    await run(`${/swarmctl (data assign shop_pg --node \w+)/.exec(said)?.[1]} --yes`);
    await swarm.cluster.step(30_000);
    expect(swarm.found('shop_pg')).toContain('later');
  });

  it('is contained in the files that a restore has set aside, until those are deleted', async () => {
    const { run, standings, swarm } = await begin();
    await run('data move shop_pg --to w3');
    await run(RESTORE);
    expect(await standings()).toEqual(['shop_pg w2 CONTAINED', 'shop_pg.swarmkit-old w3 OWN_WRITES']);
    await run(UNDO);
    const aside = () => [...swarm.spare.executor.localVolumes.volumes.keys()].find((name) => name.includes('-old-'));
    await run(`data prune ${aside()} --yes`);
    expect(await standings()).toEqual(['shop_pg w2 CONTAINED']);
    await run(RESTORE);
    await run(`data prune ${aside()} --yes`);
    expect(await standings()).toEqual(['shop_pg w2 UNKNOWN']);
    expect((await run('data move shop_pg --to w2 --replace')).losses).toMatchObject([{ fate: SET_ASIDE }]);
    const kept = [...swarm.home.executor.localVolumes.volumes].find(([name]) => name.includes('-old-'));
    expect(kept?.[1].files).toContain('later');
  });
});

describe('a copy on which no task has run', () => {
  it('since a restore has filled it is not called the only one, and goes only by its name', async () => {
    const { swarm, run, standings } = await begin();
    await run('service scale shop_db=0 --yes');
    await run(RESTORE);
    const { said, losses } = await run(`${RESTORE} --to w3`);
    expect(losses).toMatchObject([{ fate: LEFT_BEHIND, hostname: 'w2', isUncertain: true }]);
    expect(said).toContain('after the backup of 2026-01-02 03:00 UTC, if anything');
    expect(await standings()).toContain('shop_pg w2 UNKNOWN');
    expect(swarm.home.executor.localVolumes.volumes.get('shop_pg')?.stamp?.departure?.mayBeUnchanged).toBe(true);
    expect((await run('data prune --yes')).said).toMatch(/keep shop_pg on w2: .* data restore shop_pg --undo/);
    swarm.cluster.clock.jump(8 * DAY_MS);
    expect((await run('data prune --yes')).said).toContain('keep shop_pg on w2');
    expect((await run('data prune shop_pg --node w2 --yes')).said).toContain('deleted shop_pg on w2');
  });

  it('since a move has filled it is not called the only one after an assignment', async () => {
    const { run, standings } = await begin();
    await run('service scale shop_db=0 --yes');
    await run('data move shop_pg --to w3');
    expect((await run('data assign shop_pg --node w2 --yes')).losses).toMatchObject([{ isUncertain: true }]);
    expect(await standings()).toEqual(['shop_pg w3 UNKNOWN']);
  });
});

it('assigns a volume that is gone to another node, although its backup job waits for it', async () => {
  const { swarm, run } = await begin();
  await run('service scale shop_db=0 --yes');
  await swarm.cluster.step(10_000);
  swarm.home.executor.localVolumes.volumes.delete('shop_pg');
  expect((await swarm.run('data backup shop_pg --timeout 10s')).err).toContain('was removed from w2');
  expect((await run('data assign shop_pg --node w3 --yes')).said).toContain('shop_pg is on w3');
});

it('remembers no copy on a node that was assigned the volume, and never had it', async () => {
  const { swarm, run } = await begin();
  await run('service scale shop_db=0 --yes');
  await run('data assign shop_pg --node w3 --yes');
  await run(`${RESTORE} --to w4`);
  expect((await swarm.run('cluster doctor --json')).out).not.toContain('shop_pg on w3 has');
});

it('offers no undo of a restore whose volume was gone', async () => {
  const { swarm, run } = await begin();
  await run('service scale shop_db=0 --yes');
  await swarm.cluster.step(10_000);
  swarm.home.executor.localVolumes.volumes.delete('shop_pg');
  const { said, losses } = await run(`${RESTORE} --to w3`);
  expect([losses, said]).toEqual([[], expect.not.stringMatching(/--undo|stay there/)]);
});

it('the plan of an undo says when the files were replaced, also after a later move', async () => {
  const swarm = await RestoreSwarm.start();
  await swarm.succeed('data restore shop_pg --yes');
  const restoredAt = minuteText(swarm.cluster.view((tx) => msFromTimestamp(restores(tx)[0]?.endedAt)));
  await swarm.cluster.step(180_000);
  await swarm.succeed('data move shop_pg --to w3');
  const { out, err } = await swarm.succeed('data restore shop_pg --undo --yes');
  expect((out + err).replaceAll(/\s+/g, ' ')).toContain(`that its last restore has replaced at ${restoredAt}`);
});
