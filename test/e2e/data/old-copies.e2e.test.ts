import { writeFileSync } from 'node:fs';

import { afterAll, beforeAll, expect, it } from 'vitest';

import { words } from '../../support/engines/docker-cli.js';
import { MACHINES } from '../../support/installation/machines.js';
import { useLab } from '../../support/lab/lab.js';
import { BACKUP, BUSYBOX, writeCheckout } from '../../support/releases/make-blog.js';
import { ADDRESSES, CopiesSwarm, type HostName } from '../../support/releases/stored-copies.js';
import { requires } from '../../support/runner/requirements.js';
import { HEAVY } from '../../support/runner/time-limits.js';

const SHOP = {
  services: { db: { ...BUSYBOX, command: words('sleep 99999'), volumes: ['rows:/data'] } },
  volumes: { rows: { labels: BACKUP } },
};

requires({ ...MACHINES, newestClients: true, restic: true })('the rows that were written after a backup', () => {
  const lab = useLab();
  let swarm: CopiesSwarm;

  const write = (node: HostName, row: string) => swarm.inVolume(node, 'shop_rows', `echo ${row} >>/data/rows`);
  const rowsOn = async (node: HostName) => (await swarm.inVolume(node, 'shop_rows', 'cat /data/rows')).split('\n');
  const said = async (args: string) => (await swarm.swarmctl(args)).replaceAll(/\s+/g, ' ');

  async function join(name: HostName): Promise<void> {
    const token = await swarm.hosts.m1.docker.ok(words('swarm join-token --quiet worker'));
    const command = `swarm join --token ${token} --advertise-addr ${ADDRESSES[name]} ${ADDRESSES.m1}`;
    await swarm.hosts[name].docker.ok(words(command), HEAVY);
    await swarm.untilNode(name, 'ready');
  }

  beforeAll(async () => {
    swarm = await CopiesSwarm.start(lab, { projects: lab.makeDirectory('projects') });
    await swarm.hosts.m1.docker.ok(words(`swarm init --advertise-addr ${ADDRESSES.m1}`), HEAVY);
    writeFileSync(`${swarm.projects}/restic.env`, `RESTIC_REPOSITORY=${swarm.repository.url}\nRESTIC_PASSWORD=word\n`);
    await swarm.swarmctl('cluster backup --to restic.env --recovery-file recovery.env');
    writeCheckout(`${swarm.projects}/shop`, { 'compose.yaml': JSON.stringify(SHOP) });
    // Otherwise lost volumes would get their standby copies.
    await swarm.swarmctl('cluster update --standby-traffic 0');
    await swarm.swarmctl('stack deploy shop --yes', 'shop');
    await write('m1', 'saved');
    await join('w2');
    await join('w3');
    await swarm.swarmctl('data move shop_rows --to w2');
    await swarm.swarmctl('data backup shop_rows');
    await write('w2', 'later');
  });

  afterAll(() => swarm[Symbol.dispose]());

  it('survive a restore onto their node after it has joined again, and a prune', async () => {
    await swarm.hosts.w2.docker.ok(words('swarm leave'), HEAVY);
    expect(await said('node rm --force w2')).toMatch(/shop_rows on w2 (has|may have) the current files/);
    await join('w2');
    const restored = await said('data restore shop_rows --to w2 --yes');
    expect(restored).toContain('shop_rows on w2 has what was written after the backup of');
    expect(restored).toContain('swarmctl data assign shop_rows --node w2');
    expect(await rowsOn('w2')).toEqual(['saved']);
    expect(await said('data prune --node w2 --yes')).toMatch(/keep shop_rows.swarmkit-old-\S+ on w2: /);
    await swarm.swarmctl('data restore shop_rows --undo --yes');
    expect(await rowsOn('w2')).toEqual(['saved', 'later']);
  });

  it('are called so when their node returns after a restore, and survive a prune', async () => {
    await swarm.hosts.w2.cutPower();
    await swarm.untilNode('w2', 'down');
    expect(await said('data restore shop_rows --to w3 --yes')).toContain('shop_rows on w2 may have what was written');
    await swarm.boot('w2');
    await swarm.untilNode('w2', 'ready');
    expect(await said('data ls')).toMatch(/shop_rows w2 12 B [\w ]+ ago what was written after the backup of/);
    expect(await said('cluster doctor --verbose')).toContain('volume shop_rows on w2 has what was written after');
    const pruned = await said('data prune --yes');
    expect(pruned).toContain('deleted shop_rows on m1');
    expect(pruned).toMatch(/keep shop_rows on w2: [^]*? swarmctl data restore shop_rows --undo/);
    await swarm.swarmctl('data restore shop_rows --undo --yes');
    expect(await rowsOn('w2')).toEqual(['saved', 'later']);
  });
});
