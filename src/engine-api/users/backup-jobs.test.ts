import { afterEach, beforeEach, expect, test } from 'vitest';

import {
  ClusterSchema,
  containerOfSpec,
  create,
  RestoredVolumeSchema,
  RestoreRequestSchema,
  SwarmRepositorySchema,
  type Service,
} from '../../api/index.js';
import { oneOffPrefix } from '../../specs/job-kinds.js';
import { fillTask, sourceOf } from '../../features/backups/manager/restore-sources.js';
import { taskOfRun } from '../../features/backups/model/backup-run.js';
import {
  authorOf,
  jobEnvironment,
  jobLabels,
  PROGRAM_NAME,
  putSwarmRepository,
} from '../../features/backups/model/index.js';
import { ownScript } from '../../features/backups/model/dump-programs.js';
import { pipeIn } from '../../features/backups/model/pipe.js';
import { judgeEntry } from '../../features/users/manager/index.js';
import { recordName } from '../../features/users/manager/records.js';
import { SeededRandom } from '../../sim/index.js';
import { by, removeResource } from '../../store/index.js';
import { inStack, UserWorld } from './world.test-helper.js';

const PRIVILEGED = { CapabilityAdd: ['CAP_SYS_ADMIN'] };
const COMMANDS = { dump: 'id', load: 'cat' };
const REFUSED = { status: 403, text: expect.stringContaining('in which backup job shop_job runs commands') };

let world: UserWorld;

beforeEach(async () => {
  world = await UserWorld.start();
  await world.swarm.put('cluster', create(ClusterSchema, { id: 'prod', spec: { annotations: { name: 'default' } } }));
  await world.swarm.store.update((tx) =>
    putSwarmRepository(tx, new SeededRandom(9), create(SwarmRepositorySchema, { image: 'restic' })),
  );
});
afterEach(() => world[Symbol.asyncDispose]());

function server(more: object = {}) {
  const Mounts = [{ Type: 'volume', Source: 'shop_data', Target: '/data' }];
  return {
    Name: 'shop_db',
    Labels: inStack('shop'),
    TaskTemplate: { ContainerSpec: { Image: 'redis', Mounts, ...more } },
  };
}

function job(more: object = {}, env: readonly string[] = [], stack = 'shop') {
  const series = { host: stack, path: '/data/data', volume: `${stack}_data` };
  const settings = { ...series, schedule: '@daily', keep: '--keep-last=1', allowsChanges: false, turn: 0, ...more };
  const Env = [...Object.entries(jobEnvironment(settings)).map((entry) => entry.join('=')), ...env];
  const Mounts = [{ Type: 'volume', Source: settings.volume, Target: settings.path, ReadOnly: true }];
  return {
    Name: `${stack}_job`,
    Labels: { ...inStack(stack), ...jobLabels(settings) },
    Mode: { Replicated: { Replicas: 0 } },
    TaskTemplate: { ContainerSpec: { Image: 'restic', Command: [PROGRAM_NAME], Args: ['backup'], Env, Mounts } },
  };
}

const stored = (name: string) => world.swarm.store.view((tx) => tx.find('service', by.name(name)))[0];

function write(user: string, spec: { readonly Name: string }) {
  const old = stored(spec.Name);
  return world.ask(
    user,
    `POST /services/${old ? `${old.id}/update?version=${old.meta?.version?.index}` : 'create'}`,
    spec,
  );
}

async function put(user: string, spec: { readonly Name: string }): Promise<void> {
  const { status, text } = await write(user, spec);
  expect(status, text).toBeLessThan(300);
}

const nextRun = () => world.swarm.store.view((tx) => taskOfRun(tx, stored('shop_job') as Service, judgeEntry));

const source = (volume: string) => world.swarm.store.view((tx) => sourceOf(tx, volume, undefined));

function load() {
  const one = create(RestoredVolumeSchema, { place: { volume: 'shop_data' }, snapshot: { kind: 'redis' } });
  return pipeIn(world.swarm.store.view((tx) => fillTask(tx, create(RestoreRequestSchema), one, judgeEntry)));
}

test.each([COMMANDS, {}])('only an admin writes a job that dumps a privileged service, with %j', async (commands) => {
  await put('admin', server(PRIVILEGED));
  expect(await write('deploy', job(commands))).toEqual(REFUSED);
  await put('admin', job(commands));
  expect(await write('deploy', job(commands))).toEqual(REFUSED);
  expect(await world.ask('deploy', 'DELETE /services/shop_job')).toEqual(REFUSED);
  expect([pipeIn(nextRun())?.server.value, load()?.server.case]).toEqual([stored('shop_db')?.id, 'scratch']);
});

test('the role deploy may still back up the files of a privileged service', async () => {
  await put('admin', server({ ...PRIVILEGED, Image: 'web' }));
  await put('deploy', job());
  expect(containerOfSpec(nextRun())?.env.join()).not.toMatch(/REFUSAL|PIPE/);
});

test("a user's job neither dumps nor loads once the service is privileged, whichever author it names", async () => {
  await put('deploy', server());
  await put('deploy', job(COMMANDS, ['BACKUP_AUTHOR=admin']));
  await put('deploy', job(COMMANDS));
  expect(pipeIn(nextRun())).toMatchObject({ script: ownScript('id'), specVersions: [0n] });
  await put('admin', server(PRIVILEGED));
  expect(pipeIn(nextRun())).toBeUndefined();
  expect(containerOfSpec(nextRun())?.env.join()).toMatch(/BACKUP_REFUSAL=user deploy .*capability_add/);
  expect(load).toThrow('--env-rm BACKUP_AUTHOR shop_job');
  expect((await world.ask('deploy', 'DELETE /services/shop_job')).status).toBe(200);
});

test('a task that still has privileges is not entered', async () => {
  await put('admin', server(PRIVILEGED));
  await world.runTask('shop_db');
  await put('admin', server());
  await put('deploy', job(COMMANDS));
  expect(pipeIn(nextRun())?.specVersions).toEqual([stored('shop_db')?.specVersion?.index]);
});

test("an admin's job becomes the user's only when the user changes what it runs", async () => {
  await put('admin', job(COMMANDS));
  await put('deploy', job({ ...COMMANDS, schedule: '@hourly' }));
  expect(authorOf(stored('shop_job')?.spec)).toBeUndefined();
  await put('deploy', job({ ...COMMANDS, load: 'sh' }));
  expect(authorOf(stored('shop_job')?.spec)).toBe('deploy');
});

test('the backups of a removed user go on, and gain no rights', async () => {
  const published = {
    ...server(),
    EndpointSpec: { Ports: [{ TargetPort: 80, PublishedPort: 8000, PublishMode: 'host' }] },
  };
  await put('deploy', published);
  await put('deploy', job(COMMANDS));
  await world.swarm.store.update((tx) => removeResource(tx, recordName('deploy')));
  expect(pipeIn(nextRun())?.script).toBe(ownScript('id'));
  await put('admin', server(PRIVILEGED));
  expect(pipeIn(nextRun())).toBeUndefined();
});

test('a job speaks only for its own stack', async () => {
  await put('deploy', job({ volume: 'shop_copy' }));
  expect(source('shop_data').settings?.volume).toBe('shop_copy');
  await put('deploy', job({ host: 'blog' }));
  expect([source('blog_data').job, source('shop_data').settings]).toEqual([undefined, undefined]);
});

test('a one-off command is no backup job, although it has no stack, like those of admins', async () => {
  await put('deploy', server());
  const forged = job({ host: 'blog' });
  const { 'com.docker.stack.namespace': _, ...labels } = forged.Labels;
  const oneOff = {
    ...forged,
    Name: `${oneOffPrefix('shop_db')}a`,
    Labels: { ...labels, 'com.swarmkit.one-off.of': 'shop_db' },
  };
  await put('deploy', oneOff);
  expect([source('blog_data').job, source('shop_data').job]).toEqual([undefined, undefined]);
});

test("a job for a granted volume does not displace that of the volume's stack", async () => {
  await world.setUser('deploy', { stacks: ['shop'], volumes: ['blog_data'] });
  await put('admin', job({}, [], 'blog'));
  await put('deploy', job({ volume: 'blog_data' }));
  expect(source('blog_data').settings?.host).toBe('blog');
});
