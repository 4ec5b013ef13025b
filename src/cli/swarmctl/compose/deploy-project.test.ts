import { beforeEach, expect, it } from 'vitest';

import { create, NodeSchema, TaskState } from '../../../api/index.js';
import { groupMember, TestWorld, workerNode } from '../world.test-helper.js';
import type { DockerResult } from './docker-command.js';

let world: TestWorld;
/** What the docker command answers, by a word of its arguments. */
let answers: Record<string, Partial<DockerResult>>;
let calls: { readonly line: string; readonly input: string | undefined }[];
let clusterId: string;

const config = (services: object) => ({ out: JSON.stringify({ name: 'shop', services }) });
const changes = () => calls.flatMap(({ line }) => /\b(build|tag|push|deploy)\b/.exec(line)?.[0] ?? []);

beforeEach(async () => {
  world = new TestWorld();
  await world.putCluster();
  await world.put('node', workerNode('node1', 'alpha'));
  [calls, clusterId] = [[], 'cluster1'];
  answers = {
    '--version': { out: 'Docker version 28.2.2' },
    version: { out: 'dev' },
    context: { out: 'unix:///run/docker.sock\n' },
    config: config({ web: { build: {}, image: 'hub.example/web', environment: { KEY: 'se$$ame' } } }),
  };
  world.docker = async () => ({ code: 0, err: '' });
  world.openDocker = async () => ({
    run: async (args, { input }) => {
      calls.push({ line: args.join(' '), input });
      return { code: 0, out: '', err: '', ...answers[args.find((word) => word in answers) ?? ''] };
    },
    lend: () => '/lent',
    exists: () => false,
    makeDirectory: () => undefined,
    [Symbol.dispose]: () => undefined,
  });
  world.openEngine = () => ({
    json: async <T>({ path }: { readonly path: string }) =>
      (/^\/(info|images)/.test(path) ? { Id: 'i', Swarm: { NodeID: 'node1', Cluster: { ID: clusterId } } } : []) as T,
    stream: () => ReadableStream.from([]),
    [Symbol.dispose]: () => undefined,
  });
});

it('pushes before it deploys, and passes values only by standard input', async () => {
  expect(await world.run('stack deploy shop --yes --detach')).toMatchObject({ code: 0 });
  expect(changes()).toEqual(['build', 'tag', 'push', 'deploy']);
  expect(calls.at(-1)?.input).toMatch(/"hub.example\/web:\w{12}"[^]*"KEY": "se\$\$ame"/);
  expect(calls.map(({ line }) => line).join()).not.toContain('se$');
});

it.each([
  ['--plan', 0],
  ['--print', 0],
  ['', 2],
])('builds and changes nothing with "%s" and no terminal', async (flag, code) => {
  expect(await world.run(`stack deploy shop ${flag}`)).toMatchObject({ code });
  expect(changes()).toEqual([]);
});

it('sends nothing if the user says no', async () => {
  Object.assign(world.terminal, { isInputTyped: true, typed: ['n'] });
  expect(await world.run('stack deploy shop')).toMatchObject({ code: 1 });
  expect(changes()).toEqual(['build', 'tag']);
});

it.each<[string, typeof answers]>([
  ['install docker 23', { '--version': { out: 'Docker version 20.10.24' } }],
  ['install Compose 2', { version: { code: 1 } }],
  ['no socket of this machine', { context: { out: 'ssh://other' } }],
  ['build failed', { build: { code: 1 } }],
  ["under sudo, docker has root's", { push: { code: 1 } }],
  ['use --profile', { config: config({}) }],
  [
    'a.env: Compose cannot read UTF-16: save the file as UTF-8\n',
    { config: { code: 1, err: 'failed to read a.env: line 1: "K\\x00"' } },
  ],
  [
    'sudo --preserve-env=KEY',
    { config: { ...config({ web: {} }), err: 'time="" msg="The \\"KEY\\" variable is not set."' } },
  ],
])('deploys nothing, and says "%s"', async (text, faults) => {
  world.environment['SUDO_USER'] = 'ann';
  Object.assign(answers, faults);
  expect(await world.run('stack deploy shop --yes')).toMatchObject({ code: 1, err: expect.stringContaining(text) });
  expect(changes()).not.toContain('deploy');
});

it('refuses a docker command that points at another swarm', async () => {
  clusterId = 'other';
  expect((await world.run('stack deploy shop --yes')).err).toContain('is no manager of the swarm at');
});

it('names every key in the way in one message, also what a stock leader would ignore', async () => {
  const description = { hostname: 'old', engine: {} };
  await world.put('node', create(NodeSchema, { id: 'n2', description }));
  world.members = [groupMember('n2', '10.0.0.2', { leader: true })];
  answers['config'] = config({
    db: { pid: 'host', networks: { a: { ipv4_address: '10.0.0.2' } }, 'x-note': 1 },
    web: { build: {}, depends_on: { db: {} }, ports: [{ target: 80, published: '80-81' }] },
  });
  const { code, err } = await world.run('stack deploy shop --plan');
  expect(err.match(/(?<=^ {2}services\.)[^:]+/gm)).toEqual([
    'db.networks.a.ipv4_address',
    'db.pid',
    'web.image',
    'web.ports.0',
    'web',
  ]);
  expect(code).toBe(1);
});

it('gives up at the time-out, with what it waits for', async () => {
  await world.run('service create --name shop_web --image web --detach');
  await world.putTasks(TaskState.PENDING, { err: 'no suitable node' });
  const { code, err } = await world.runInTime('stack deploy shop --yes --timeout 5s');
  expect(err).toMatch(/swarmctl: gave up waiting.*shop_web: .*no suitable node/);
  expect(code).toBe(1);
});
