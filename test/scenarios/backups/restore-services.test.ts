import { expect, it } from 'vitest';

import { BACKUP_FAILURES } from '../../../src/features/backups/model/index.js';
import { filesOf, RestoreSwarm } from './restore-swarm.js';

const NOT_STARTED = { runMs: 500, exitCode: BACKUP_FAILURES.notStarted.exitCode };

/** The database has the volumes `pg` and `uploads`, and two backups of both. */
async function withTwoVolumes(...more: string[]): Promise<RestoreSwarm> {
  const swarm = await RestoreSwarm.start(1, { db: { volumes: ['pg', 'uploads'] } });
  swarm.snapshots = [1, 2].flatMap((run) => [
    { id: `a${run}`, key: 'pg', tags: [`run:${run}`, `together:${run}`, ...more] },
    { id: `d${run}`, key: 'pg', tags: [`run:${run}`, `together:${run}`, 'dump:postgres', ...more] },
    { id: `b${run}`, key: 'uploads', tags: [`together:${run}`] },
  ]);
  return swarm;
}

it('backs up and tests all volumes of a service, and says when a restore takes only a part', async () => {
  const swarm = await withTwoVolumes();
  expect((await swarm.succeed('data backup shop_pg')).out).toMatch(/shop_pg is backed up[^]*shop_uploads is backed up/);
  expect((await swarm.succeed('data restore shop_pg --test')).out).toContain('b2 of shop_uploads can be restored');
  expect((await swarm.succeed('data restore shop_uploads --yes')).err).toContain('only a part of service shop_db');
  await swarm.succeed('data restore shop_uploads shop_pg --snapshot a1 --yes');
  expect([swarm.found('shop_pg'), swarm.found('shop_uploads')]).toEqual([filesOf('a1'), filesOf('b1')]);
});

it('offers no undo of a volume whose earlier files were pruned', async () => {
  const swarm = await withTwoVolumes();
  await swarm.succeed('data restore shop_uploads shop_pg --snapshot a1 --yes');
  const undo = 'data restore shop_uploads --undo';
  expect((await swarm.run(undo)).err).toContain('for all, run swarmctl data restore shop_pg shop_uploads --undo');
  const [aside] = /shop_pg\.swarmkit-old-[\d-]+/.exec((await swarm.succeed('data ls --old')).out) ?? [];
  await swarm.succeed(`data prune ${aside} --yes`);
  const { err } = await swarm.run(undo);
  expect(err).toContain('the earlier files of shop_pg were removed');
  expect(err).not.toContain('for all');
});

it('advises a move that works although the node has old copies', async () => {
  const swarm = await withTwoVolumes();
  await swarm.succeed('data move shop_pg --to w2 --replace');
  await swarm.succeed('data restore shop_uploads --yes');
  await swarm.succeed('data move shop_pg --to w3 --replace');
  const both = await swarm.run('data restore shop_uploads shop_pg --undo --yes');
  expect(both.err).toContain('no restore has replaced files of volume shop_pg');
  const undo = 'data restore shop_uploads --undo --yes';
  const [, move = ''] = /first run swarmctl (.*)/.exec((await swarm.run(undo)).err) ?? [];
  await swarm.succeed(move);
  await swarm.succeed(undo);
});

it('restores the volumes of one database only together, and only from one instant', async () => {
  const swarm = await withTwoVolumes('needs:/uploads/wal');
  for (const volume of ['shop_pg', 'shop_uploads']) {
    expect((await swarm.run(`data restore ${volume} --yes`)).err).toContain('only a part would break it');
  }
  swarm.snapshots.pop();
  const { err } = await swarm.run('data restore shop_pg shop_uploads --yes --method files');
  expect(err).toContain('needs the files that shop_uploads had at the same instant');
  await swarm.succeed('data restore shop_pg shop_uploads --yes --snapshot a1');
  expect((await swarm.run('data restore shop_uploads --undo --yes')).err).toContain('only a part would break it');
  await swarm.succeed('data restore shop_pg shop_uploads --undo --yes');
});

it('keeps a working database if its backup does not start, but gives a lost one a try', async () => {
  const swarm = await RestoreSwarm.start();
  swarm.start = NOT_STARTED;
  expect((await swarm.run('data restore shop_pg --yes')).err).toMatch(/--skip-start; no volume was changed/);
  expect((await swarm.succeed('data restore shop_uploads --test')).err).toContain('only the files were verified');
  expect((await swarm.succeed('data snapshots shop_uploads')).out).toContain('passed (files only)');
  await swarm.lose(swarm.home);
  expect((await swarm.succeed('data restore shop_pg --yes')).err).toContain('did not start on these files');
});

it('fails, shows the log and records it if the service keeps crashing after the switch', async () => {
  const swarm = await RestoreSwarm.start();
  swarm.service = { runMs: 2_000, exitCode: 1, logs: ['index is broken'] };
  expect(await swarm.run('data restore shop_uploads --yes')).toMatchObject({
    code: 1,
    err: expect.stringMatching(/service shop_web keeps failing[^]*index is broken/),
  });
  expect((await swarm.succeed('data snapshots shop_uploads')).out).toMatch(/^ba .*failed/m);
});
