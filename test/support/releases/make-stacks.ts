import { mkdirSync, writeFileSync } from 'node:fs';

import { words } from '../engines/docker-cli.js';
import type { Lab } from '../lab/lab.js';
import { HEAVY } from '../runner/time-limits.js';
import { waitFor } from '../lab/wait.js';
import { makeBlog } from './make-blog.js';
import { makeForum } from './make-forum.js';
import { makeWiki } from './make-wiki.js';
import { StackHost, STACKS_ADDRESS, STACKS_IMAGE } from './stored-stacks.js';

const DATA = '/var/lib/postgresql/data';

/** Passes every check of the backup script, and stores nothing. */
export const RESTIC = '#!/bin/sh\necho "[exclude-xattr $*]"\n';

/**
 * Stores the disk of a manager with seven stacks. `shop` has two revisions, a database, a job, a backup job, and a
 * rollback as its last deployment. The only deployment of `broken` has failed. The docker command has deployed `plain`.
 * For the others, see {@link makeBlog}, {@link makeWiki} and {@link makeForum}.
 */
export async function makeStacks(lab: Lab, file: string): Promise<void> {
  using machine = await StackHost.start(lab);
  const { docker } = machine.host;
  const folder = `${machine.directory}/shop`;
  const write = (name: string, content: object): void => writeFileSync(`${folder}/${name}`, JSON.stringify(content));
  await docker.ok(words(`swarm init --advertise-addr ${STACKS_ADDRESS} --cert-expiry 131400h`));
  mkdirSync(folder);
  writeFileSync(`${folder}/key`, 'sesame');
  writeFileSync(`${folder}/restic`, RESTIC);
  writeFileSync(`${folder}/restic.env`, 'RESTIC_REPOSITORY=rest:none\nRESTIC_PASSWORD=word\n');
  for (const version of ['1', '2']) {
    write('compose.yaml', shop(version));
    await machine.swarmctl('stack deploy shop --yes');
  }
  await machine.swarmctl('stack rollback shop --yes');
  write('compose.yaml', shop('1'));
  await machine.swarmctl('data backup shop_uploads');
  // No task would write this row again.
  await machine.swarmctl(`task cp key shop_db.1:${DATA}/committed`);

  const job = { image: STACKS_IMAGE, command: ['false'], deploy: { mode: 'replicated-job' }, restart: 'no' };
  write('broken.yaml', { services: { job } });
  await machine.swarmctl('stack deploy broken --yes --file broken.yaml', 1);

  const labels = { 'com.swarmkit.stack.revisions': '3', 'com.swarmkit.data': 'stay' };
  const app = { ...server('echo note >/notes/one'), volumes: ['notes:/notes'], deploy: { labels } };
  write('plain.yaml', { version: '3.8', services: { app }, volumes: { notes: {} } });
  await docker.ok(words(`stack deploy --resolve-image never --compose-file ${folder}/plain.yaml plain`));
  const hasRun = async () => /"state": "good"/.test(await machine.swarmctl('stack history plain --json'));
  await waitFor('a good revision of plain', hasRun, HEAVY);
  await makeBlog(lab, machine);
  await makeWiki(machine);
  await makeForum(machine);
  // Otherwise, the opened swarm would start the backup that it has missed.
  await machine.swarmctl('cluster hold');
  await machine.store(file);
}

function shop(version: string): object {
  const environment = { VERSION: version };
  return {
    services: {
      db: {
        ...server(`echo 17 >${DATA}/PG_VERSION`),
        volumes: [`rows:${DATA}`],
        secrets: ['key'],
      },
      migrate: {
        image: STACKS_IMAGE,
        command: ['true'],
        environment,
        depends_on: { db: { condition: 'service_healthy' } },
      },
      web: {
        ...server('echo picture >/uploads/one'),
        environment,
        volumes: ['uploads:/uploads'],
        ports: ['8080:80'],
        depends_on: { migrate: { condition: 'service_completed_successfully' } },
      },
      'uploads-backup': {
        image: STACKS_IMAGE,
        scale: 0,
        configs: [{ source: 'restic', target: '/bin/restic', mode: 0o555 }],
      },
    },
    volumes: { rows: {}, uploads: { labels: { 'com.swarmkit.backup': '0 3 * * *' } } },
    secrets: { key: { file: 'key' } },
    configs: { restic: { file: 'restic' } },
  };
}

function server(first: string): object {
  return {
    image: STACKS_IMAGE,
    command: ['sh', '-c', `trap exit TERM; ${first}; touch /ready; sleep 99999 & wait`],
    healthcheck: { test: 'test -e /ready', interval: '1s', retries: 300 },
  };
}
