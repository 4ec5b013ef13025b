import { beforeEach, describe, expect, it, vi } from 'vitest';
import {
  containerOfSpec,
  Control,
  create,
  DataRecordSchema,
  EngineDescriptionSchema,
  Mount_Type,
  nameOf,
  NodeRole,
  NodeSchema,
  TaskSchema,
  TaskState,
  Tunnels,
  USER_PATH,
} from '../../../api/index.js';
import { Code, NEVER, SwarmError } from '../../../base/index.js';
import { groupMember, TestWorld, workerNode } from '../../../cli/swarmctl/world.test-helper.js';
import { bindService, createClient } from '../../../rpc/index.js';
import { SeededRandom } from '../../../sim/index.js';
import { abilityLabels, PROTOCOL_LEVEL } from '../../../specs/abilities.js';
import { by } from '../../../store/index.js';
import { BACKUP_OF_LABEL } from '../../backups/model/index.js';
import { putDataRecord } from '../../data/model/index.js';
import { allDeployments } from '../../stacks/model/index.js';
import type { DockerResult } from './docker-command.js';

const DIGEST = `sha256:${'1'.repeat(64)}`;
const WITH_VOLUME = { Id: 'i', Config: { Volumes: { '/data/': {} } } };

let world: TestWorld;
/** What the docker command answers, by a word of its arguments. */
let answers: Record<string, Partial<DockerResult>>;
let calls: { readonly line: string; readonly input: string | undefined }[];
let nodeId: string;
/** What the engine says about every image; undefined until one is pulled. */
let image: object | undefined;

const config = (services: object, volumes = {}) => ({ out: JSON.stringify({ name: 'shop', services, volumes }) });
const changes = () => [
  ...calls.flatMap(({ line }) => /\b(build|tag|push)\b/.exec(line)?.[0] ?? []),
  ...world.store.view(allDeployments).map(() => 'deploy'),
];

beforeEach(async () => {
  world = new TestWorld();
  await world.putCluster();
  await world.put('node', workerNode('node1', 'alpha'));
  [calls, nodeId, image] = [[], 'node1', { Id: 'i' }];
  answers = {
    '--version': { out: 'Docker version 28.2.2' },
    version: { out: 'dev' },
    context: { out: 'unix:///run/docker.sock\n' },
    config: config({ web: { build: {}, image: 'hub.example/web', environment: { KEY: 'se$$ame' } } }),
  };
  world.openDocker = async () => ({
    run: async (args, { input }) => {
      calls.push({ line: args.join(' '), input });
      if (args[0] === 'pull' && answers['pull'] === undefined) image ??= WITH_VOLUME;
      return { code: 0, out: '', err: '', ...answers[args.find((word) => word in answers) ?? ''] };
    },
    temporaryFile: () => '/lent',
    exists: () => false,
    treeAt: () => [],
    trackedIn: () => undefined,
    ignoredIn: () => new Set(),
    deletedIn: () => new Set(),
    filesAt: () => undefined,
    reach: () => expect.unreachable(),
    makeDirectory: () => undefined,
    [Symbol.dispose]: () => undefined,
  });
  world.openEngine = () => ({
    json: async <T>({ path }: { readonly path: string }) => {
      if (path === '/info') return { Swarm: { NodeID: nodeId, Cluster: { ID: 'cluster1' } } } as T;
      if (path.startsWith('/distribution')) return { Descriptor: { digest: DIGEST } } as T;
      if (!path.startsWith('/images')) return [] as T;
      if (image === undefined) throw new SwarmError(Code.NOT_FOUND, 'No such image');
      return image as T;
    },
    stream: () => ReadableStream.from([]),
    [Symbol.dispose]: () => undefined,
  });
});

it('pushes before it deploys, and passes no value in an argument', async () => {
  expect(await world.run('stack deploy shop --push --yes --detach')).toMatchObject({ code: 0 });
  expect(changes()).toEqual(['build', 'tag', 'push', 'deploy']);
  expect(containerOfSpec(world.service().spec?.task)).toMatchObject({
    image: expect.stringMatching(/^hub.example\/web:\w{12}/),
    env: ['KEY=se$ame'],
  });
  expect(calls.at(-1)?.line).toMatch(/^push/);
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

it('says where it builds, and how a base image gets to the manager behind a context', async () => {
  answers['build'] = { code: 1, err: 'no such package\n' };
  expect((await world.run('stack deploy shop --yes')).err).toMatch(
    /no service was changed\nlast lines of the build:\n {2}no such package\ncorrect it .*\n$/,
  );
  expect((await world.run('stack deploy shop --yes --verbose')).err).toMatch(
    /^building on this machine\n.*no service was changed\n$/,
  );
  const docker = await world.openDocker();
  const engine = world.openEngine('');
  const json: typeof engine.json = async (request, signal) =>
    request.path === USER_PATH ? JSON.parse('{"Role":"admin"}') : engine.json(request, signal);
  const reach = () => ({ docker, engine: { ...engine, json }, [Symbol.dispose]: () => undefined });
  world.openDocker = async () => ({ ...docker, reach });
  expect((await world.run('--context prod stack deploy shop --yes --verbose')).err).toBe(
    'building on alpha, the manager of context prod\n' +
      'swarmctl: docker compose build failed on alpha, and no service was changed. Base images must be on alpha or in ' +
      'a registry: to send one from this machine, run swarmctl --context prod image push IMAGE\n',
  );
});

it.each(['--prune', ''])('tells a service whose profile is off from one that has left the file (%s)', async (flag) => {
  for (const name of ['dump', 'old']) {
    await world.run(`service create --name shop_${name} --image x --label com.docker.stack.namespace=shop --detach`);
  }
  answers['--profile=*'] = { out: 'web\ndump\n' };
  const { out } = await world.run(`stack deploy shop --plan --verbose ${flag}`);
  expect(out.match(/^service shop_(dump|old).*/gm)).toEqual([
    'service shop_dump: stays as it is, because its profile is not selected with --profile',
    `service shop_old: ${flag === '' ? 'is not in the file, and stays without --prune' : 'is removed'}`,
  ]);
});

it('says that nothing was changed after Ctrl-C before the deployment', async () => {
  const docker = await world.openDocker();
  const run: typeof docker.run = async (args, ...rest) => {
    if (args[0] === 'push') world.interrupt.abort(new Error('interrupted'));
    return docker.run(args, ...rest);
  };
  world.openDocker = async () => ({ ...docker, run });
  expect(await world.run('stack deploy shop --push --yes')).toMatchObject({
    code: 130,
    err: expect.stringContaining('no service was changed'),
  });
  expect(changes()).not.toContain('deploy');
});

it('warns that what may be a seed is restarted after a failure', async () => {
  const client = { image: 'db', command: ['run'], depends_on: { db: {} } };
  answers['config'] = config({ db: { image: 'db' }, seed: client, worker: client });
  expect((await world.run('stack deploy shop --plan')).err.match(/\S+\.restart\b/g)).toEqual(['services.seed.restart']);
});

it('names all that is declared as external and missing, with the commands that create it', async () => {
  const outer = { a: { name: 'outer', external: true } };
  const web = { image: 'x', networks: { a: null }, secrets: [{ source: 'a' }], configs: [{ source: 'a' }] };
  answers['config'] = {
    out: JSON.stringify({ name: 'shop', services: { web }, networks: outer, secrets: outer, configs: outer }),
  };
  const { code, err } = await world.run('stack deploy shop --plan');
  expect([code, err.match(/(?<=\.a\.external: the swarm has no outer: run )\w+ \w+ create/g)]).toEqual([
    1,
    ['swarmctl config create', 'docker network create', 'swarmctl secret create'],
  ]);
});

it("gives a service this machine's login on request, which it keeps while its registry stays", async () => {
  const docker = await world.openDocker();
  world.openDocker = async () => ({ ...docker, exists: (path) => path === '/d/config.json' });
  world.environment['DOCKER_CONFIG'] = '/d';
  world.terminal.files.set('/d/config.json', JSON.stringify({ auths: { 'hub.example': { auth: btoa('ann:a') } } }));
  for (const flag of ['--with-registry-auth', '--take-over']) {
    expect(await world.run(`stack deploy shop --push --yes --detach ${flag}`)).toMatchObject({ code: 0 });
    expect(atob(containerOfSpec(world.service().spec?.task)?.pullOptions?.registryAuth ?? '')).toContain('"ann"');
  }
  answers['config'] = config({ web: { image: 'other.example/web' } });
  expect(await world.run('stack deploy shop --yes --detach --take-over')).toMatchObject({ code: 0 });
  expect(containerOfSpec(world.service().spec?.task)?.pullOptions).toBeUndefined();
});

it('sends nothing if the user says no', async () => {
  Object.assign(world.terminal, { isInputTyped: true, typed: ['n'] });
  expect(await world.run('stack deploy shop')).toMatchObject({ code: 1 });
  expect(changes()).toEqual(['build', 'tag']);
});

it.each([false, true])('refuses a changed network, and keeps an unchanged one (stock leader: %s)', async (isStock) => {
  world.isLeaderStock = isStock;
  const deploy = (internal: boolean) => {
    const services = { web: { image: 'x', networks: { back: null } } };
    const networks = { back: { name: 'shop_back', internal } };
    answers['config'] = { out: JSON.stringify({ name: 'shop', services, networks }) };
    return world.run('stack deploy shop --yes --detach --take-over --verbose');
  };
  expect(await deploy(false)).toMatchObject({ code: 0, out: expect.stringContaining('network shop_back: new\n') });
  expect(await deploy(false)).toMatchObject({ code: 0, out: expect.not.stringContaining('network') });
  expect(await deploy(true)).toMatchObject({
    code: 1,
    err: expect.stringContaining('network shop_back: internal is true'),
  });
});

describe('a stack that changes after the plan', () => {
  const addService = async (name: string): Promise<void> => {
    const annotations = { name, labels: { 'com.docker.stack.namespace': 'shop' } };
    const task = { runtime: { case: 'container' as const, value: { image: 'x' } } };
    const spec = { annotations, task, mode: { case: 'replicated' as const, value: {} } };
    await createClient(Control, world.connect()).createService({ spec }, { signal: NEVER });
  };
  const names = () => world.store.view((tx) => tx.find('service', by.all())).map(nameOf);

  /** Adds a service during each of the first pushes, which come between the plan and the deployment. */
  async function interfere(times: number): Promise<void> {
    const docker = await world.openDocker();
    const run: typeof docker.run = async (args, ...rest) => {
      if (args[0] === 'push' && names().length < times) await addService(`shop_s${names().length}`);
      return docker.run(args, ...rest);
    };
    world.openDocker = async () => ({ ...docker, run });
  }

  it.each([
    ['y', false, ['shop_web']],
    ['n', false, ['shop_theirs']],
    ['n', true, ['shop_theirs']],
  ])('is planned again, and the second answer counts: %s (stock leader: %s)', async (second, isStock, left) => {
    answers['config'] = config({ web: { image: 'web' } });
    const typed = ['y', second];
    const readLine = async () => {
      if (typed.length === 2) await addService('shop_theirs');
      return typed.shift() ?? '';
    };
    Object.assign(world.terminal, { isInputTyped: true, readLine });
    world.isLeaderStock = isStock;
    const { code, out, err } = await world.run('stack deploy shop --prune --detach');
    expect(out).toContain('  theirs  remove\n');
    expect(err).toContain('shop has changed since the plan was made; this is the new plan');
    expect([code, typed, names()]).toEqual([second === 'y' ? 0 : 1, [], left]);
  });

  it('is planned again and deployed with --yes, and not built again', async () => {
    await interfere(1);
    const { code, out } = await world.run('stack deploy shop --push --prune --yes --detach');
    expect([code, out, names()]).toEqual([0, expect.stringMatching(/s0 +remove\n/), ['shop_web']]);
    expect(changes().filter((change) => change === 'build')).toHaveLength(1);
  });

  it('is given up if it never stops changing', async () => {
    await interfere(Infinity);
    const { code, err } = await world.run('stack deploy shop --push --prune --yes');
    expect([code, names().length]).toEqual([1, 20]);
    expect(err).toContain('20 times in a row, so no service was changed');
  });
});

it.each<[string, typeof answers]>([
  ['install docker 23', { '--version': { out: 'Docker version 20.10.24' } }],
  ['install Compose 2', { version: { code: 1 }, config: { code: 125, err: 'unknown flag: --project-name' } }],
  ['not a socket on this machine', { context: { out: 'ssh://other' } }],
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
  expect(await world.run('stack deploy shop --push --yes')).toMatchObject({
    code: 1,
    err: expect.stringContaining(text),
  });
  expect(changes()).not.toContain('deploy');
});

it('refuses a docker command that points at another swarm', async () => {
  nodeId = 'other';
  expect((await world.run('stack deploy shop --yes')).err).toContain('is not a manager of the swarm at');
});

it('names every key in the way in one message, also what a stock leader would ignore', async () => {
  const description = { hostname: 'old', engine: {} };
  await world.put('node', create(NodeSchema, { id: 'n2', description }));
  world.members = [groupMember('n2', '10.0.0.2', { leader: true })];
  answers['config'] = config({
    db: { ipc: 'host', networks: { a: { ipv4_address: '10.0.0.2' } }, 'x-note': 1 },
    web: { build: {}, depends_on: { db: {} }, ports: [{ target: 80, published: '80-81' }] },
  });
  const { code, err } = await world.run('stack deploy shop --plan');
  expect(err.match(/(?<=^ {2}services\.)[^:]+/gm)).toEqual([
    'db.ipc',
    'db.networks.a.ipv4_address',
    'web.image',
    'web.ports.0',
    'web',
  ]);
  expect(code).toBe(1);
});

describe('the files of a project', () => {
  /** Puts files into the project, and returns what a plan says about them. */
  async function planWith(files: Record<string, string | Buffer>, project: object, flags = '') {
    const docker = await world.openDocker();
    for (const [path, content] of Object.entries(files)) world.terminal.files.set(path, content);
    const facts = { path: '', isPlain: true, mode: 0o644, uid: 0, gid: 0, changedMs: 0 };
    const filesAt = (path: string) => (path in files ? [{ ...facts, size: files[path]?.length ?? 0 }] : undefined);
    world.openDocker = async () => ({ ...docker, exists: (path) => path in files, filesAt });
    answers['config'] = { out: JSON.stringify({ name: 'shop', services: { web: { image: 'x' } }, ...project }) };
    return world.run(`stack deploy shop --plan ${flags}`);
  }

  it.each([
    ['secrets', 511_999, 0],
    ['secrets', 512_000, 1],
    ['configs', 1_023_999, 0],
    ['configs', 1_024_000, 1],
  ])('are measured before they are read: %s of %d bytes', async (kind, size, code) => {
    const services = { web: { image: 'x', [kind]: [{ source: 'k' }] } };
    const result = await planWith(
      { '/p/k': 'x'.repeat(size) },
      { services, [kind]: { k: { name: 'k', file: '/p/k' } } },
    );
    const refusal = `${kind}.k.file: /p/k has ${size} bytes, and ${kind} must have less than ${size}`;
    expect([result.code, result.err.includes(refusal)]).toEqual([code, code === 1]);
  });

  const LATIN_1 = Buffer.from('# grün\nA=1 # grün\nB=grün\n', 'latin1');

  it.each([
    ['# mine\rA=1\rB=2\r', /^note: \/p\/a.env: its lines end with CR alone.*\n$/],
    [LATIN_1, /^note: \/p\/a.env: line 3 is not UTF-8.*\n$/],
    ['A=1\r', /^$/],
    ['\ufeffA=grün\r\nB="1\r2"\r\n', /^$/],
  ])('get a note if Compose misreads the env_file %j', async (content, note) => {
    const web = { image: 'x', env_file: [{ path: '/p/a.env' }, { path: '/p/optional.env' }] };
    const docker = await world.openDocker();
    const written = { code: 0, err: '', ...config({ web, web2: web }) };
    const run: typeof docker.run = async (args, ...rest) =>
      args.includes('--no-interpolate') ? written : docker.run(args, ...rest);
    world.openDocker = async () => ({ ...docker, run });
    expect(await planWith({ '/p/a.env': content }, {})).toMatchObject({ code: 0, err: expect.stringMatching(note) });
  });

  it('get a note if the file of variables is in Latin-1', async () => {
    const { code, err } = await planWith({ '/p/.env': LATIN_1 }, {}, '--env-file /p/.env');
    expect([code, err]).toEqual([0, expect.stringContaining('note: /p/.env: line 3 is not UTF-8')]);
  });

  it.each([
    ['correct #1 horse', true],
    ["'correct #1 horse' # mine", false],
    ['correct#1', false],
  ])('get a note if a comment cuts the password of backups: %s', async (password, isNoted) => {
    const services = { web: { image: 'x', volumes: [{ type: 'volume', source: 'v', target: '/v' }] } };
    const volumes = { v: { name: 'shop_v', labels: { 'com.swarmkit.backup': '0 3 * * *' } } };
    const files = { '/p/restic.env': `RESTIC_REPOSITORY=r\r\nRESTIC_PASSWORD=${password}\r\n` };
    const { code, err } = await planWith(files, { services, volumes }, '--file /p/compose.yaml');
    expect([code, err.includes('restic.env: line 2: the password ends before " #"')]).toEqual([0, isNoted]);
    expect(err).not.toContain('horse');
  });
});

/** Deploys a project with the service `db`. Returns the notes, and its volumes and the label that ties it to them. */
async function deployDb(service: object, volumes = {}, flags = '') {
  answers['config'] = config({ db: { image: 'store', ...service } }, volumes);
  const { code, err } = await world.run(`stack deploy shop --yes --detach --verbose ${flags}`);
  expect(code, err).toBe(0);
  const { annotations, task } = world.service().spec ?? {};
  const mounts = containerOfSpec(task)?.mounts.filter(({ type }) => type === Mount_Type.VOLUME);
  return { err, mounts, stays: annotations?.labels['com.swarmkit.data'] === 'stay' };
}

/** As an earlier deployment has left it, with a running task on each of the nodes. */
async function putDb(volume: object | undefined, ...nodeIds: readonly string[]): Promise<void> {
  const mounts = volume === undefined ? [] : [{ type: Mount_Type.VOLUME, target: '/data', ...volume }];
  const task = { runtime: { case: 'container' as const, value: { image: `store:latest@${DIGEST}`, mounts } } };
  const spec = {
    annotations: {
      name: 'shop_db',
      labels: { 'com.docker.stack.namespace': 'shop', 'com.docker.stack.image': 'store' },
    },
    task,
    mode: { case: 'replicated' as const, value: {} },
  };
  await createClient(Control, world.connect()).createService({ spec }, { signal: NEVER });
  const running = {
    serviceId: world.service().id,
    desiredState: TaskState.RUNNING,
    status: { state: TaskState.RUNNING },
  };
  for (const id of nodeIds) await world.put('task', create(TaskSchema, { ...running, id, nodeId: id, spec: task }));
}

describe('the VOLUME of an image', () => {
  const labels = { 'com.swarmkit.image-volume': 'true' };
  const NAMED = [{ source: 'shop_db-data', target: '/data', volumeOptions: { labels } }];
  beforeEach(() => void (image = undefined));

  async function withOnlyOurNodes(): Promise<void> {
    await world.store.update((tx) => {
      const node = tx.get('node', 'node1')!;
      const engine = create(EngineDescriptionSchema, { labels: abilityLabels([PROTOCOL_LEVEL]) });
      tx.update('node', { ...node, role: NodeRole.MANAGER, description: { ...node.description!, engine } });
    });
  }

  it.each([undefined, WITH_VOLUME])('is left to the leader in a new service, without a pull (%#)', async (local) => {
    await withOnlyOurNodes();
    image = local;
    expect(await deployDb({})).toMatchObject({ mounts: [], err: expect.not.stringContaining('gets an empty') });
    expect(calls.filter(({ line }) => line.startsWith('pull'))).toEqual([]);
  });

  it('gets a name and a job below a volume with backups, whose files it holds', async () => {
    await withOnlyOurNodes();
    const spec = { annotations: { name: 'shop-restic' }, data: Uint8Array.of(1) };
    await createClient(Control, world.connect()).createSecret({ spec }, { signal: NEVER });
    const volumes = { all: { name: 'shop_all', labels: { 'com.swarmkit.backup': '@daily' } } };
    answers['config'] = config(
      { db: { image: 'store', volumes: [{ type: 'volume', source: 'all', target: '/' }] } },
      volumes,
    );
    expect(await world.run('stack deploy shop --yes --detach')).toMatchObject({ code: 0 });
    const specs = world.store.view((tx) => tx.find('service', by.all())).map((service) => service.spec);
    expect(specs.flatMap((one) => one?.annotations?.labels[BACKUP_OF_LABEL] ?? []).sort()).toEqual([
      'shop_all',
      'shop_db-data',
    ]);
  });

  it('gets a name beside a stock node, and its image is pulled for that', async () => {
    const { err, ...db } = await deployDb({});
    expect(db).toMatchObject({ mounts: NAMED, stays: true });
    expect(err).not.toContain('note:');
  });

  it.each([
    ['below a bind mount', { volumes: [{ type: 'bind', source: '/srv', target: '/', bind: {} }] }],
    [
      'with a constraint, if a stock node may run it',
      { deploy: { placement: { constraints: ['node.role==worker'] } } },
    ],
  ])('gets a name %s', async (_where, service) => {
    expect((await deployDb(service)).mounts).toMatchObject(NAMED);
  });

  it('is left to the leader by a label in a service without the defaults', async () => {
    await withOnlyOurNodes();
    await putDb(undefined);
    image = WITH_VOLUME;
    expect(await deployDb({})).toMatchObject({ mounts: [], err: expect.not.stringContaining('gets an empty') });
    expect(world.service().spec?.annotations?.labels['com.swarmkit.data.keep']).toBe('true');
  });

  it('keeps its name, also where the image is unknown', async () => {
    await putDb({ source: 'shop_db-data', volumeOptions: { labels } });
    expect(await deployDb({})).toMatchObject({ mounts: NAMED, err: '' });
    expect(image).toBeUndefined();
  });

  describe('that a new image does not declare', () => {
    const NEXT = { image: 'store:2' };

    async function putDropped(database = '', isMounted = true) {
      await putDb(isMounted ? { source: 'shop_db-data', volumeOptions: { labels } } : undefined);
      const record = create(DataRecordSchema, { volume: 'shop_db-data', nodeId: 'node1', stack: 'shop', database });
      await world.store.update((tx) => putDataRecord(tx, new SeededRandom(1), record));
      image = { Id: 'i' };
    }

    it.each([
      ['stays with the deployed image', {}, NAMED, ''],
      ['is no longer mounted, once the user names that loss', NEXT, [], '--lose PRINTED'],
    ])('%s', async (_what, service, mounts, flags) => {
      await putDropped();
      expect((await deployDb(service, {}, flags)).mounts).toMatchObject(mounts);
    });

    it('comes back with an image that declares it again', async () => {
      await putDropped('', false);
      image = WITH_VOLUME;
      expect((await deployDb(NEXT)).mounts).toMatchObject(NAMED);
    });

    it('is left to the node if the image cannot be pulled', async () => {
      await putDropped('PostgreSQL');
      [image, answers['pull']] = [undefined, { code: 1 }];
      const madeFor = { 'com.swarmkit.image-volume': `store:latest@${DIGEST}` };
      expect((await deployDb(NEXT)).mounts).toMatchObject([{ volumeOptions: { labels: madeFor } }]);
    });

    it('is refused for a database, unless the service does not need it', async () => {
      await putDropped('PostgreSQL');
      answers['config'] = config({ db: NEXT });
      const { code, err } = await world.run('stack deploy shop --yes --detach');
      expect([code, err]).toEqual([1, expect.stringContaining('"name: shop_db-data"')]);
      const unwanted = { deploy: { labels: { 'com.swarmkit.data.keep': 'false' } } };
      expect((await deployDb({ ...NEXT, ...unwanted })).mounts).toEqual([]);
    });
  });

  it.each(['this machine', 'the task'])('only gets a note on a stock node, if %s knows it', async (knower) => {
    await putDb(undefined, 'node1');
    if (knower === 'this machine') image = WITH_VOLUME;
    else {
      const open = async function* () {
        yield { part: { case: 'ready' as const, value: { answer: JSON.stringify(WITH_VOLUME) } } };
      };
      world.extraServices = [bindService(Tunnels, { open })];
    }
    const { err, mounts, stays } = await deployDb({});
    expect([mounts, stays]).toEqual([[], false]);
    expect(err).toContain('each new task gets an empty /data');
  });

  it.each<[string, object, boolean]>([
    ['a mount', { volumes: [{ type: 'tmpfs', target: '/data' }] }, false],
    ['a tmpfs', { tmpfs: ['/data:rw'] }, false],
    ['a job', { deploy: { mode: 'replicated-job' } }, false],
    ['replicas', { scale: 2 }, true],
    ['the label', { deploy: { labels: { 'com.swarmkit.data.keep': 'false' } } }, true],
  ])('gets no name with %s', async (_what, service, isNoted) => {
    image = WITH_VOLUME;
    const { err, mounts } = await deployDb(service);
    expect([mounts, err.includes('gets an empty /data')]).toEqual([[], isNoted]);
  });

  it('is no obstacle if the image cannot be pulled', async () => {
    answers['pull'] = { code: 1 };
    expect((await deployDb({})).mounts).toEqual([]);
  });

  it('costs no more pulls and questions to the engine if many services have the image', async () => {
    answers['pull'] = { code: 1 };
    const engine = world.openEngine('');
    const json = vi.spyOn(engine, 'json');
    world.openEngine = () => engine;
    const costOf = async (stack: string, count: number) => {
      const services = Object.fromEntries(Array.from({ length: count }, (_, at) => [`s${at}`, { image: 'x' }]));
      answers['config'] = { out: JSON.stringify({ name: stack, services }) };
      calls = [];
      json.mockClear();
      expect(await world.run(`stack deploy ${stack} --yes --detach`)).toMatchObject({ code: 0 });
      return { pulls: calls.filter(({ line }) => line.startsWith('pull')).length, questions: json.mock.calls.length };
    };
    expect(await costOf('many', 30)).toEqual({ ...(await costOf('one', 1)), pulls: 1 });
  });
});

describe('a volume with driver options', () => {
  const DB = { scale: 2, volumes: [{ type: 'volume', source: 'v', target: '/data' }] };
  const options = { type: 'tmpfs', device: 'tmpfs' };
  const declared = (driver_opts: object = options) => ({ v: { name: 'shop_v', driver_opts } });

  it.each([
    [options, true],
    [{ size: '1g' }, true],
    [{ type: 'nfs', device: ':/export', o: 'addr=nas' }, false],
  ])('%j ties the service: %j', async (given, stays) => {
    const err = 'note: services.db: its name has one address for all replicas, and theirs are listed by tasks.db\n';
    const origin = 'size' in given ? 'the data come from:\n  v: nowhere, so it starts empty\n' : '';
    expect(await deployDb(DB, declared(given))).toMatchObject({ stays, err: err + origin });
  });

  it('ties nothing if it is the tmpfs of a single task', async () => {
    expect(await deployDb({ ...DB, scale: 1 }, declared())).toMatchObject({ stays: false, err: '' });
  });

  it('ties nothing while it is in use on several nodes', async () => {
    await world.put('node', workerNode('node2', 'beta'));
    await putDb({ source: 'shop_v', volumeOptions: { driverConfig: { options } } }, 'node1', 'node2');
    const { err, stays } = await deployDb(DB, declared());
    expect([stays, err]).toEqual([false, expect.stringContaining('it is in use on alpha and beta')]);
  });

  it('ties nothing under a stock leader', async () => {
    const description = { hostname: 'stock', engine: {} };
    await world.put('node', create(NodeSchema, { id: 'node9', description }));
    world.members = [groupMember('node9', '10.0.0.9', { leader: true })];
    const { err, stays } = await deployDb(DB, declared());
    expect([stays, err]).toEqual([false, expect.stringContaining('the leader is stock')]);
  });
});

it('keeps the repository of the last deployment in a checkout that lacks restic.env', async () => {
  answers['config'] = config(
    { db: { image: 'db', volumes: [{ type: 'volume', source: 'pg', target: '/data' }] } },
    { pg: { name: 'shop_pg', labels: { 'com.swarmkit.backup': '@daily' } } },
  );
  expect((await world.run('stack deploy shop --print')).err).toContain('its backups need a repository');
  world.terminal.input = 'RESTIC_PASSWORD=sesame';
  await world.run('secret create shop_swarmkit-restic');
  expect(await world.run('stack deploy shop --print')).toMatchObject({
    code: 0,
    out: expect.stringContaining('shop_swarmkit-restic'),
  });
});
