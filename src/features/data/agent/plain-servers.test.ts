import { expect, it } from 'vitest';

import type { NodeContainer, NodeContainers } from '../../../agent/exec/index.js';
import {
  ContainerSpecSchema,
  create,
  Mount_Type,
  NodeVolumeSchema,
  TaskSchema,
  TaskState,
  type Task,
} from '../../../api/index.js';
import { NEVER } from '../../../base/index.js';
import { PlainServerSearch } from './plain-servers.js';

const DATA = '/var/lib/postgresql/data';

/** A container of the official image. */
function container(volumes: string, args = '', directory = DATA): NodeContainer {
  const pairs = volumes.split(' ').map((volume) => volume.split(':'));
  const mounts = pairs.map(([source = '', target = DATA]) => ({ type: Mount_Type.BIND, source, target }));
  return {
    name: 'plain',
    service: undefined,
    sources: mounts.map(({ source }) => source),
    isRunning: false,
    spec: create(ContainerSpecSchema, {
      image: 'postgres:17',
      args: args.match(/\S+/g) ?? [],
      env: [`PGDATA=${directory}`],
      mounts,
    }),
    commandLine: `docker-entrypoint.sh ${args || 'postgres'}`,
    processes: [],
  };
}

const SERVER = { ...container('/srv/pg /dumps:/dumps'), name: 'db.1.t', service: 'db', isRunning: true };

/** The data of `/srv/pg` have moved, and those of `/srv/own` have not. */
const VOLUMES = {
  list: async () =>
    [
      { name: '/srv/own' },
      { name: '/srv/pg', movedTo: 'w2' },
      { name: 'back', directory: '/srv/back' },
      { name: 'bound', directory: '/srv/bound', hasDriver: true },
    ].map((volume) => create(NodeVolumeSchema, volume)),
};

function search(all: readonly NodeContainer[], tasks: readonly Task[] = []): PlainServerSearch {
  const containers: NodeContainers = {
    writing: async () => all.filter(({ isRunning }) => isRunning),
    inspect: async (name) => all.find((one) => one.name === name),
    pathOf: async (source) => source,
    namesIn: async () => [['PG_VERSION', 'global', 'base']],
  };
  return new PlainServerSearch(containers, tasks, NEVER);
}

it.each([
  ['a server with flags', container('/srv/pg', '-c fsync=on'), 'db'],
  ['a server that mounts the parent directory', container('/srv:/x', '', '/x/pg'), 'db'],
  ['the container of an ended task', { ...container('/srv/pg'), service: 'db' }, 'db'],
  ['a server in a directory beside it', container('/srv:/x', '', '/x/pg2'), undefined],
  ['a server that shares only a base backup', container('/own /dumps:/dumps'), undefined],
  ['a server whose own volume hides the files', container('/srv/pg:/var/lib/postgresql /own'), undefined],
  ['a shell', container('/srv/pg', 'bash'), undefined],
  ['a client', container('/srv/pg', 'gosu postgres psql -U postgres'), undefined],
])('judges the start of %s', async (_, plain, service) => {
  expect((await search([SERVER, plain]).ifStarted('plain'))?.service).toBe(service);
});

it.each([
  [TaskState.READY, 'db'],
  [TaskState.REMOVE, undefined],
])('keeps the files for a task without a container only while it is wanted (%i)', async (desiredState, service) => {
  const spec = { runtime: { case: 'container', value: SERVER.spec } } as const;
  const task = create(TaskSchema, { id: 't', slot: 1n, serviceAnnotations: { name: 'db' }, spec, desiredState });
  expect((await search([container('/srv/pg')], [task]).ifStarted('plain'))?.service).toBe(service);
});

it('finds a server that was started from a shell', async () => {
  const shell = { ...container('/srv/pg:/x', 'bash'), isRunning: true, processes: ['bash'] };
  expect(await search([SERVER, shell]).running()).toEqual([]);
  const serving = { ...shell, processes: ['bash', '/usr/bin/postgres -D /x'] };
  expect(await search([SERVER, serving]).running()).toMatchObject([{ container: 'plain', source: '/srv/pg' }]);
});

const SHARED = container('/srv/pg');
SHARED.spec.labels['com.swarmkit.data.shared'] = 'true';

function ofCompose(volumes: string, isOneOff = 'False'): NodeContainer {
  const web = container(volumes, 'web');
  web.spec.labels['com.docker.compose.oneoff'] = isOneOff;
  return web;
}

it.each([
  ['a service of Compose', ofCompose('/srv/pg/uploads:/uploads'), 'w2'],
  ['a service of Compose on a current volume', ofCompose('/srv/own:/uploads'), undefined],
  ['a service of Compose that mounts the whole host', ofCompose('/:/host'), undefined],
  ['docker compose run', ofCompose('/srv/pg:/uploads', 'True'), undefined],
  ['a server', container('/srv/pg'), 'w2'],
  ['a server that mounts the parent directory', container('/srv:/x', '', '/x/pg'), 'w2'],
  ['a server on a folder whose data have moved away and back', container('/srv/back'), 'volume back'],
  ['a server on a folder that has never moved', container('/srv/bound'), undefined],
  ['a server on a current volume', container('/srv/own'), undefined],
  ['a server that only keeps its dumps there', container('/srv/own /srv/pg:/dumps'), undefined],
  ['a shell', container('/srv/pg', 'bash'), undefined],
  ['a server whose label says that it is meant', SHARED, undefined],
])('finds out whether %s serves an outdated copy', async (_, plain, movedTo) => {
  expect((await search([plain]).onOutdatedCopy('plain', VOLUMES))?.movedTo).toBe(movedTo);
  expect(await search([plain]).runningOnOutdatedCopies(VOLUMES)).toEqual([]);
  const [running] = await search([{ ...plain, isRunning: true }]).runningOnOutdatedCopies(VOLUMES);
  expect(running?.movedTo).toBe(movedTo);
});
