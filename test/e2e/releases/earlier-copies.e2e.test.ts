import { readdirSync } from 'node:fs';

import { expect, it } from 'vitest';

import { MACHINES } from '../../support/installation/machines.js';
import { useLab } from '../../support/lab/lab.js';
import { BACKUP } from '../../support/releases/make-blog.js';
import { deployAttic, restore, serviceOf } from '../../support/releases/make-copies.js';
import { CopiesSwarm, type HostName } from '../../support/releases/stored-copies.js';
import { REPOSITORY } from '../../support/runner/repository.js';
import { requires } from '../../support/runner/requirements.js';
import { installEarlier } from '../../support/traffic/builds.js';

const VOLUMES = { early: {}, moved: {}, assigned: {}, restored: { labels: BACKUP }, lost: { labels: BACKUP } };
const SERVICES = Object.fromEntries(Object.keys(VOLUMES).map((name) => [name, serviceOf(name)]));

requires({ ...MACHINES, newestClients: true, restic: true, release: '0.13.0' })('an upgrade in place', () => {
  const lab = useLab();

  it('describes the copies of 0.13.0 and 0.14.0 truthfully, and prunes only the contained one', {
    timeout: 900_000,
  }, async () => {
    const earlier = await installEarlier(lab, '0.13.0');
    const later = await installEarlier(lab, '0.14.0');
    using swarm = await CopiesSwarm.start(lab, { earlier, projects: lab.makeDirectory('projects') });
    await swarm.init();
    await deployAttic(swarm, { services: SERVICES, volumes: VOLUMES });
    await swarm.joinWorkers();
    await swarm.swarmctl('data move attic_early --to w2');

    await swarm.upgrade(later);
    await swarm.swarmctl('data move attic_moved --to w2');
    await swarm.swarmctl('data move attic_lost --to w3');
    await swarm.swarmctl('data assign attic_assigned --node w2 --yes');
    await restore(swarm);

    await swarm.upgrade(`${REPOSITORY}/bin/swarmd`);
    const described = async () => {
      const copies = Object.entries(await swarm.oldCopies());
      return Object.fromEntries(copies.map(([title, standing]) => [title, `${standing}: ${filesOf(swarm, title)}`]));
    };
    const spared = {
      // The stamps of 0.13.0 have no fingerprints.
      'attic_early on m1': 'UNKNOWN UNKNOWN: first',
      'attic_assigned on m1': 'UNKNOWN UNKNOWN: first',
      'attic_lost on m1': 'UNKNOWN MOVE: first',
      'attic_lost on w3': 'OWN_WRITES RESTORE: first own',
      'attic_restored.swarmkit-old on m1': 'OWN_WRITES RESTORE: first own',
    };
    await expect
      .poll(described, { timeout: 90_000, interval: 1_000 })
      .toEqual({ ...spared, 'attic_moved on m1': 'CONTAINED MOVE: first' });
    const current = ['early on w2', 'moved on w2', 'assigned on w2', 'lost on w2', 'restored on m1'];
    expect(current.map((title) => filesOf(swarm, `attic_${title}`))).toEqual(['first', 'first', '', 'first', 'first']);
    expect((await swarm.swarmctl('data ls')).match(/^.*outdated, moved.*$/gm)).toEqual([
      expect.stringContaining('attic_moved'),
    ]);

    expect((await swarm.swarmctl('data prune --yes')).match(/^deleted \S+ on \S+/gm)).toEqual([
      'deleted attic_moved on m1',
    ]);
    expect([await described(), filesOf(swarm, 'attic_moved on m1')]).toEqual([spared, undefined]);
    expect(await swarm.swarmctl('data prune attic_assigned --node m1 --yes')).toContain(
      'warning: attic_assigned on m1 has',
    );
    expect(filesOf(swarm, 'attic_assigned on m1')).toBeUndefined();
    await swarm.swarmctl('data restore attic_lost --undo --yes');
    expect(await swarm.hosts.w3.docker.ok(['ps', '--quiet', '--filter', 'volume=attic_lost'])).not.toBe('');
    expect(filesOf(swarm, 'attic_lost on w3')).toBe('first own');
  });
});

/** The names of the files on the disk, for a title of `oldCopies`. Undefined if the node has no such volume. */
function filesOf({ hosts }: CopiesSwarm, title: string): string | undefined {
  const [name = '', host] = title.split(' on ');
  const root = `${hosts[host as HostName].dockerd.directory}/data/volumes`;
  const volume = readdirSync(root).find((one) => one.replace(/(?<=swarmkit-old)-.*/, '') === name);
  return volume && readdirSync(`${root}/${volume}/_data`).sort().join(' ');
}
