import { writeFileSync } from 'node:fs';

import { words } from '../engines/docker-cli.js';
import type { Lab } from '../lab/lab.js';
import { BACKUP, BUSYBOX, writeCheckout } from './make-blog.js';
import { CopiesSwarm, PROJECTS } from './stored-copies.js';

const IDLE = { ...BUSYBOX, command: words('sleep 99999') };

const serviceOf = (volume: string, deploy: object = {}): object => ({
  ...IDLE,
  volumes: [`${volume}:/data`],
  deploy,
});

/** Each service has a volume of its own name. */
const ATTIC = {
  services: {
    moved: serviceOf('moved'),
    changed: serviceOf('changed'),
    replaced: serviceOf('replaced'),
    assigned: serviceOf('assigned'),
    restored: serviceOf('restored'),
    lost: serviceOf('lost'),
    folder: serviceOf('./uploads'),
  },
  volumes: {
    moved: {},
    changed: {},
    replaced: {},
    assigned: {},
    restored: { labels: BACKUP },
    lost: { labels: BACKUP },
  },
};

const MEMBERS = ['db1', 'db2', 'db3'];
const MEMBER = { labels: { 'com.swarmkit.member-of': 'db' } };

const GROUP = {
  services: {
    ...Object.fromEntries(MEMBERS.map((name) => [name, serviceOf(name, MEMBER)])),
    spread: serviceOf('spread', { placement: { max_replicas_per_node: 1 } }),
  },
  volumes: Object.fromEntries([...MEMBERS, 'spread'].map((name) => [name, {}])),
};

/**
 * Stores the disks of three nodes with old copies of every kind. Each volume of `attic` began on m1 with the file
 * `first`. A file `own` is in no other copy.
 *
 * | volume | current on | old copies |
 * | --- | --- | --- |
 * | `attic_moved`, `attic_folder.uploads` | w2 | on m1, unchanged since the move |
 * | `attic_changed` | w2 | on m1, with `own` from a plain container |
 * | `attic_replaced` | m1 | set aside on m1 by the move back, with `own`; on w2, unchanged |
 * | `attic_assigned` | w2, empty | on m1, with `first` |
 * | `attic_restored` | m1 | set aside on m1 by the restore, with `own` |
 * | `attic_lost` | w2, restored | on w3, which was down then, with `own`; on m1, unchanged since the move to w3 |
 * | `group_spread` | one node | on another, with `own` from the time when it had two replicas |
 * | `board-web-1.swarmkit-old-TIME` | | set aside on m1 by a takeover, with `/srv/own` |
 *
 * The stack `group` also has a replicated group of three members, whose volumes have the file `first`.
 */
export async function makeCopies(lab: Lab, file: string): Promise<void> {
  using swarm = await CopiesSwarm.start(lab);
  await swarm.init();
  await deployAttic(swarm, ATTIC);
  await swarm.inVolume('m1', 'attic_folder.uploads', 'echo first >/data/first');
  await takeOver(swarm);
  await swarm.joinWorkers();
  await move(swarm);
  await restore(swarm);
  await deployGroup(swarm);
  // Otherwise, the opened swarm would start the backups that it has missed.
  await swarm.swarmctl('cluster hold');
  writeFileSync(`${PROJECTS}/listed.txt`, await swarm.swarmctl('data ls'));
  await swarm.store(file);
}

/** Sets up backups, deploys the stack `attic` on m1, and writes the file `first` into each of its named volumes. */
async function deployAttic(swarm: CopiesSwarm, file: Record<'services' | 'volumes', object>): Promise<void> {
  const { projects, repository } = swarm;
  writeFileSync(`${projects}/restic.env`, `RESTIC_REPOSITORY=${repository.url}\nRESTIC_PASSWORD=word\n`);
  await swarm.swarmctl('cluster backup --to restic.env --recovery-file recovery.env');
  writeCheckout(`${projects}/attic`, { 'compose.yaml': JSON.stringify(file), 'uploads/.gitkeep': '' });
  await swarm.swarmctl('stack deploy attic --yes', 'attic');
  for (const volume of Object.keys(file.volumes))
    await swarm.inVolume('m1', `attic_${volume}`, 'echo first >/data/first');
}

async function takeOver(swarm: CopiesSwarm): Promise<void> {
  writeCheckout(`${PROJECTS}/board`, { 'compose.yaml': JSON.stringify({ services: { web: IDLE } }) });
  await swarm.compose('up --detach', 'board');
  await swarm.hosts.m1.docker.ok(['exec', 'board-web-1', 'sh', '-c', 'mkdir /srv && echo own >/srv/own']);
  await swarm.swarmctl('stack deploy board --adopt --yes', 'board');
}

async function move(swarm: CopiesSwarm): Promise<void> {
  await swarm.swarmctl('data move attic_moved attic_changed attic_replaced attic_folder.uploads --to w2');
  await swarm.swarmctl('data move attic_lost --to w3');
  for (const volume of ['attic_changed', 'attic_replaced']) await swarm.inVolume('m1', volume, 'echo own >/data/own');
  await swarm.swarmctl('data move attic_replaced --to m1 --replace');
  await swarm.swarmctl('data assign attic_assigned --node w2 --yes');
}

/** Restores `attic_restored` in place, and `attic_lost` while w3 is down. Both get the file `own` after their backup. */
async function restore(swarm: CopiesSwarm): Promise<void> {
  await swarm.swarmctl('data backup --stack attic');
  await swarm.inVolume('m1', 'attic_restored', 'echo own >/data/own');
  await swarm.swarmctl('data restore attic_restored --yes');

  await swarm.inVolume('w3', 'attic_lost', 'echo own >/data/own');
  await swarm.hosts.w3.cutPower();
  await swarm.untilNode('w3', 'down');
  await swarm.swarmctl('data restore attic_lost --to w2 --yes');
  await swarm.boot('w3');
  await swarm.untilNode('w3', 'ready');
}

async function deployGroup(swarm: CopiesSwarm): Promise<void> {
  writeCheckout(`${PROJECTS}/group`, { 'compose.yaml': JSON.stringify(GROUP) });
  await swarm.swarmctl('stack deploy group --yes', 'group');
  await writeInTasks(swarm, 'group_', 'echo first >/data/first');
  await swarm.swarmctl('service scale group_spread=2 --yes --lose PRINTED');
  await writeInTasks(swarm, 'group_spread.2', 'echo own >/data/own');
  await swarm.swarmctl('service scale group_spread=1 --yes');
}

async function writeInTasks({ hosts }: CopiesSwarm, prefix: string, script: string): Promise<void> {
  for (const { docker } of Object.values(hosts)) {
    const containers = await docker.ok(words(`ps --quiet --filter name=^${prefix}`));
    for (const id of containers.split('\n').filter(Boolean)) await docker.ok(['exec', id, 'sh', '-c', script]);
  }
}
