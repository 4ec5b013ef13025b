import { expect, it } from 'vitest';

import { create, Mount_Type, MountSchema } from '../../../src/api/index.js';
import { BACKUP_FAILURES } from '../../../src/features/backups/model/backup-failures.js';
import { filesOf, RestoreSwarm } from './restore-swarm.js';

const COPY = expect.stringMatching(/^shop_conf\.1\.swarmkit-restore-/);

const FAILING = { runMs: 500, exitCode: BACKUP_FAILURES.notLoaded.exitCode };

async function withSettings({ isBackedUp = true, managers = 1 } = {}): Promise<RestoreSwarm> {
  const swarm = await RestoreSwarm.start(managers);
  await swarm.change('shop_db', ({ mounts }) =>
    mounts.push(
      create(MountSchema, { type: Mount_Type.VOLUME, source: 'shop_conf', target: '/etc/pg' }),
      create(MountSchema, { type: Mount_Type.BIND, source: '/srv/pg.key', target: '/pg.key' }),
    ),
  );
  if (!isBackedUp) return swarm;
  await swarm.succeed('data backup shop_conf --secret keys --schedule @yearly');
  swarm.snapshots.push({ id: 'ca', key: 'conf' });
  return swarm;
}

it('a load on a new node gets the restored settings, and a failed one leaves no volume', async () => {
  const swarm = await withSettings();
  const { fill } = swarm;
  await swarm.lose(swarm.home);
  const command = swarm.begin('data restore shop_pg --yes --node w3');
  await swarm.until('the downloads of the settings', () => swarm.extras().length === 2);
  swarm.fill = FAILING;
  expect((await command.end()).err).toMatch(/cannot restore shop_pg.*no volume was changed/);
  expect([...swarm.spare.executor.localVolumes.volumes.keys()]).toEqual([]);
  swarm.fill = fill;
  await swarm.succeed('data restore shop_pg --yes --node w3');
  expect(swarm.loads.at(-1)?.['/etc/pg']).toEqual([COPY, ...filesOf('ca')]);
  expect([swarm.found('shop_conf'), swarm.found('shop_pg'), swarm.extras()]).toEqual([
    filesOf('ca'),
    filesOf('ab'),
    [],
  ]);
});

it('a load reads the settings that stay, while a test and a copy elsewhere take their backup', async () => {
  const swarm = await withSettings();
  for (const flags of ['--test', '--as other --node w3']) {
    const { err } = await swarm.succeed(`data restore shop_pg ${flags}`);
    expect(err.includes('the test has used /srv/pg.key on w2')).toBe(flags === '--test');
    expect([swarm.loads.at(-1)?.['/etc/pg'], swarm.extras()]).toEqual([[COPY, ...filesOf('ca')], []]);
  }
  await swarm.succeed('data restore shop_pg --yes');
  expect(swarm.loads.at(-1)?.['/etc/pg']?.[0]).toBe('shop_conf');
});

it('a test that fails names the settings that a new node would lack', async () => {
  const swarm = await withSettings({ isBackedUp: false });
  swarm.fill = FAILING;
  const { err } = await swarm.run('data restore shop_pg --test');
  expect(err).toContain('lacked the files of volume shop_conf (it has no backup job)');
  expect(swarm.loads.at(-1)?.['/etc/pg']).toEqual([COPY]);
});

it('the next leader starts a load that waits for its settings', async () => {
  const swarm = await withSettings({ managers: 3 });
  await swarm.succeed('data restore shop_pg shop_conf --yes --detach');
  expect(swarm.loads).toEqual([]);
  await swarm.lose(swarm.cluster.manager);
  await swarm.until('the switch', () => swarm.found('shop_pg')?.[0] === filesOf('ab')[0]);
  expect(swarm.loads.map((mounts) => mounts['/etc/pg'])).toEqual([[COPY, ...filesOf('ca')]]);
});
