import type { MessageInitShape } from '@bufbuild/protobuf';
import { beforeEach, describe, expect, it } from 'vitest';
import {
  AdoptedProjectSchema,
  Adoptions,
  containerOfSpec,
  create,
  Data,
  DataRecordSchema,
  Inventory,
  ServiceSchema,
  Takeover_State,
  type CompareProjectRequest,
  type ContainerDetailsSchema,
  type NodeInventorySchema,
} from '../../../api/index.js';
import { Code, SwarmError } from '../../../base/index.js';
import { printedIds } from '../../../cli/swarmctl/losses.test-helper.js';
import { TestWorld, workerNode } from '../../../cli/swarmctl/world.test-helper.js';
import { bindService } from '../../../rpc/index.js';
import { SeededRandom } from '../../../sim/index.js';
import { CRON_LABEL } from '../../../specs/labels.js';
import { adoptedProjects } from '../../adoption/model/adopted-projects.js';
import { digestOfFiles, digestOfValue, hashesOfFiles } from '../../adoption/model/digests.js';
import { BACKUP_OF_LABEL } from '../../backups/model/index.js';
import { putDataRecord } from '../../data/model/index.js';
import { variablesService } from '../../variables/manager/service.js';
import { putVariables } from '../../variables/model/records.js';
import { variableOf } from '../../variables/model/variables.js';
import { emptyEntry } from '../model/project-disk.js';

type Details = Exclude<MessageInitShape<typeof ContainerDetailsSchema>, { $typeName: string }>;
type OnNode = Exclude<MessageInitShape<typeof NodeInventorySchema>, { $typeName: string }>;

const RUNNING = `sha256:${'1'.repeat(64)}`;
const NEWEST = `sha256:${'2'.repeat(64)}`;
const ANONYMOUS = 'a'.repeat(64);
const DATA = '/var/lib/postgresql/data';
const DB = { image: 'postgres:15', volumes: [{ type: 'volume', source: 'pg', target: DATA }] };
const PG = { name: 'shop_pg', driver: 'local' };
const KEY = { ...emptyEntry('', 'file'), isPlain: true, size: 4, read: () => Buffer.from('test') };

let world: TestWorld;
let project: object;
let nodes: Record<'alpha' | 'beta' | 'gamma', OnNode>;
/** What the project has instead if all its profiles are selected. Undefined if Compose cannot read them. */
let allProfiles: object | undefined;
/** The files of the checkout, by the path that is mounted. */
let trees: Record<string, (typeof KEY)[]>;
/** Git's ids of the files that a node has, by path, and of those that the checkout's commits have had. */
let onNode: { fileHashes?: Record<string, string>; problem?: string };
let committed: string[];
let details: Details[];
let assigned: string[];
let compare: (request: CompareProjectRequest) => Promise<object>;
let isRegistryAway: boolean;
/** Older images that the registry still has. */
let olderDigests: string[];
/** The states in which the command sees an earlier takeover. */
let earlier: Takeover_State[];

const random = new SeededRandom(9);
const write = (db: object, more = {}) =>
  (project = { services: { db }, volumes: { pg: { name: 'shop_pg' } }, ...more });
const deploy = (flags = '') => world.run(`stack deploy shop --yes --detach ${flags}`);
const spec = () => containerOfSpec(world.service().spec?.task);
const mounts = () => spec()?.mounts.map(({ source, target }) => `${source}:${target}`);

/** Adds a container of the project `app` to the node beta. */
function runs(more: Details = {}, mounted: object[] = [], facts = {}): void {
  const all = [{ type: 'volume', source: 'app_pg', target: DATA }, ...mounted];
  const container = {
    id: `c${details.length}`,
    name: 'app-db-1',
    project: 'app',
    service: 'db',
    directory: '/srv/app',
    isRunning: true,
    mounts: all,
    ...facts,
  };
  details.push({
    container,
    image: 'postgres:15',
    imageId: RUNNING,
    imageDigests: [`postgres@${RUNNING}`],
    hasImageCommand: true,
    ...more,
  });
  nodes.beta = {
    containers: details.flatMap((one) => one.container ?? []),
    volumes: [
      { ...PG, name: 'app_pg', project: 'app', key: 'pg' },
      { ...PG, name: ANONYMOUS },
    ],
  };
}

/** Stores what the leader stores at a takeover. */
function rememberAdopted(more: MessageInitShape<typeof AdoptedProjectSchema>): Promise<unknown> {
  const record = { ...create(AdoptedProjectSchema, more), stack: 'shop', nodeId: more.nodeId ?? 'beta' };
  return world.store.update((tx) => adoptedProjects.put(tx, random, record));
}

function serving(service: typeof Inventory | typeof Adoptions | typeof Data, handlers: object) {
  const unknown = () => Promise.reject(new SwarmError(Code.UNIMPLEMENTED, 'not in this test'));
  return bindService(service, {
    ...Object.fromEntries(service.methods.map((one) => [one.localName, unknown])),
    ...handlers,
  } as never);
}

beforeEach(async () => {
  world = new TestWorld();
  await world.putCluster();
  [nodes, details, assigned] = [{ alpha: {}, beta: {}, gamma: {} }, [], []];
  for (const name of Object.keys(nodes)) await world.put('node', workerNode(name, name));
  write(DB);
  earlier = [];
  allProfiles = {};
  trees = {};
  committed = [];
  olderDigests = [];
  isRegistryAway = false;
  compare = async () => ({});
  world.terminal.readFile = async () => KEY.read();
  world.extraServices = [
    serving(Inventory, {
      listInventory: async () => ({
        nodes: Object.entries(nodes).map(([nodeId, has]) => ({ nodeId, hostname: nodeId, ...has })),
      }),
    }),
    serving(Adoptions, {
      inspectProject: async () => ({ containers: details }),
      compareProject: (request: CompareProjectRequest) => compare(request),
      readEnvFiles: async () => ({}),
      listBuildFiles: async () => ({}),
      readFileHashes: async () => ({ nodes: [{ hostname: 'beta', ...onNode }] }),
      prepareTakeover: async () => ({}),
      getTakeover: async () =>
        earlier.length === 0 ? {} : { takeover: { state: earlier.shift(), reason: 'no such table' } },
    }),
    serving(Data, {
      assignData: async ({ volumes, nodeId }: { volumes: string[]; nodeId: string }) => {
        assigned.push(...volumes.map((volume) => `${volume} on ${nodeId}`));
        return {};
      },
    }),
  ];
  world.openDocker = async () => ({
    run: async (args) => {
      const isOfAll = args.includes('--profile=*');
      if (isOfAll && allProfiles === undefined && args.includes('--format=json'))
        return { code: 1, out: '', err: 'a variable is missing' };
      const out =
        args[0] === 'context'
          ? 'unix:///s'
          : args.includes('config')
            ? JSON.stringify({ name: 'shop', ...project, ...(isOfAll && allProfiles) })
            : '';
      return { code: 0, out, err: '' };
    },
    temporaryFile: () => '/lent',
    exists: (path) => path in trees || /\/(key|compose(\.prod)?\.yaml)$/.test(path),
    treeAt: (path) => trees[path] ?? (path.endsWith('/key') ? [KEY] : []),
    filesAt: (path) => trees[path] ?? (path.endsWith('/key') ? [KEY] : undefined),
    trackedIn: () => undefined,
    ignoredIn: () => new Set(),
    deletedIn: () => new Set(),
    versionsIn: () => new Set(committed),
    reach: () => expect.unreachable(),
    makeDirectory: () => undefined,
    [Symbol.dispose]: () => undefined,
  });
  world.openEngine = () => ({
    json: async <T>({ path }: { readonly path: string }) => {
      if (path === '/info') return { Swarm: { NodeID: 'alpha', Cluster: { ID: 'cluster1' } } } as T;
      if (path.startsWith('/distribution') && isRegistryAway) throw new SwarmError(Code.UNKNOWN, 'too many requests');
      const digest = /^\/distribution\/.*@(.*)\/json/.exec(path)?.[1];
      if (digest !== undefined && !olderDigests.includes(digest)) throw new SwarmError(Code.NOT_FOUND, 'unknown');
      if (path.startsWith('/distribution')) return { Descriptor: { digest: NEWEST } } as T;
      return (path.startsWith('/images') ? { Id: 'i' } : []) as T;
    },
    stream: () => ReadableStream.from([]),
    [Symbol.dispose]: () => undefined,
  });
});

describe('a first deployment', () => {
  it('uses a volume on the one node that has it', async () => {
    nodes.beta = { volumes: [PG] };
    expect((await deploy()).err).toContain('pg: the volume shop_pg on beta');
    expect(assigned).toEqual(['shop_pg on beta']);
  });

  it('has the user choose among several nodes, also by a constraint', async () => {
    nodes.beta = nodes.gamma = { volumes: [PG] };
    expect((await deploy()).err).toMatch(/beta and gamma each have .* swarmctl data assign shop_pg --node NODE/);
    write({ ...DB, deploy: { placement: { constraints: ['node.hostname==gamma'] } } });
    expect([(await deploy()).code, assigned]).toEqual([0, ['shop_pg on gamma']]);
  });

  it('names a node that cannot tell whether it has data', async () => {
    nodes.gamma = { unanswered: 'it is down' };
    expect((await deploy()).err).toContain('starts empty\n  warning: gamma could not be asked (it is down)');
  });

  it('is refused while Compose uses the volume on another node', async () => {
    runs();
    write(DB, { volumes: { pg: { name: 'app_pg' } } });
    expect(await deploy()).toMatchObject({ code: 1, err: expect.stringContaining('on beta: add --adopt=app') });
  });

  it('refuses a from that would have no effect', async () => {
    const volume = 'shop_folder.data';
    await world.store.update((tx) => putDataRecord(tx, random, create(DataRecordSchema, { volume, nodeId: 'beta' })));
    nodes.beta = { volumes: [{ ...PG, name: volume }] };
    const mount = { type: 'bind', source: '/home/data', target: '/data', bind: { create_host_path: true } };
    write({ image: 'a', volumes: [mount] }, { 'x-swarmkit-folders': { './data': { from: '/srv/data' } } });
    expect((await deploy('--file compose.yaml')).err).toContain('./data: from has no effect');
  });

  it('offers a takeover at a terminal', async () => {
    runs();
    const questions: string[] = [];
    Object.assign(world.terminal, {
      isInputTyped: true,
      readLine: async (text: string) => (questions.push(text), 'y'),
    });
    await world.run('stack deploy shop --detach');
    expect(questions[0]).toContain('adopt the Compose project app in /srv/app on beta');
    expect(mounts()).toEqual([`app_pg:${DATA}`]);
  });
});

describe('--adopt', () => {
  it('takes the volumes and the digest that the container has', async () => {
    runs({}, [{ type: 'volume', source: ANONYMOUS, target: '/extra' }]);
    expect(await deploy('--adopt=app')).toMatchObject({
      code: 0,
      err: expect.stringContaining('with the same images'),
    });
    expect(mounts()).toEqual([`app_pg:${DATA}`, `${ANONYMOUS}:/extra`]);
    expect([spec()?.image, assigned]).toEqual([`postgres:15@${RUNNING}`, ['app_pg on beta', `${ANONYMOUS} on beta`]]);
  });

  it.each<[string, object, Details, string]>([
    ['the file names another', { image: 'postgres:17' }, {}, `postgres:15@${RUNNING}`],
    ['its tag has moved, and it has no digest', {}, { imageDigests: [], hasTagMoved: true }, RUNNING],
    ['a registry has another of its name, and it has no digest', {}, { imageDigests: [] }, RUNNING],
    ['it would be built again', { build: {} }, {}, RUNNING],
  ])("keeps a database's image if %s", async (_, written, running, image) => {
    runs(running);
    write({ ...DB, ...written });
    expect((await deploy('--adopt=app')).err).toContain('keeps the image that it ran under Compose');
    expect(spec()?.image).toBe(image);
  });

  it("keeps a database's image if it has no digest, and the registry does not say what its name means", async () => {
    runs({ imageDigests: [] });
    isRegistryAway = true;
    await deploy('--adopt=app');
    expect(spec()?.image).toBe(RUNNING);
  });

  it.each<[string, object, object]>([
    ['a volume', { max_replicas_per_node: 1 }, DB.volumes[0] ?? {}],
    ['a path', { constraints: ['node.role==worker'] }, { type: 'bind', source: '/mnt/pg', target: DATA }],
  ])('keeps a service with %s on its node, whatever placement Compose has ignored', async (_, placement, mount) => {
    await rememberAdopted({ services: ['db'] });
    write({ image: 'app:1', volumes: [mount], deploy: { placement } });
    expect(await deploy()).toMatchObject({ code: 0 });
    expect(world.service().spec?.task?.placement?.constraints).toContain('node.id==beta');
  });

  it('keeps the path that the container mounts, if the files now name another', async () => {
    runs({}, [{ type: 'bind', source: '/mnt/wal', target: '/wal' }]);
    write({ ...DB, volumes: [...DB.volumes, { type: 'bind', source: '/mnt/empty', target: '/wal' }] });
    expect(await deploy('--adopt=app')).toMatchObject({ code: 0 });
    expect(mounts()).toContain('/mnt/wal:/wal');
  });

  it('puts no anonymous volume in the place of a named one that the files have got since', async () => {
    await rememberAdopted({ anonymousVolumes: [{ service: 'db', target: DATA, source: ANONYMOUS }] });
    await deploy();
    expect(mounts()).toEqual([`shop_pg:${DATA}`]);
  });

  it("keeps the server's file that a container writes to", async () => {
    runs({ fileTargets: ['/key'] }, [{ type: 'bind', source: '/srv/app/key', target: '/key' }]);
    write({ ...DB, volumes: [...DB.volumes, { type: 'bind', source: '/home/key', target: '/key' }] });
    expect(await deploy('--adopt=app --file compose.yaml')).toMatchObject({ code: 0 });
    expect(mounts()).toContain('/srv/app/key:/key');
  });

  it('waits for an earlier takeover, tells of its failure, and claims the volumes of that one again', async () => {
    runs();
    const record = create(DataRecordSchema, { volume: 'app_pg', nodeId: 'beta' });
    await world.store.update((tx) => putDataRecord(tx, random, record));
    earlier = [Takeover_State.REVERTING, Takeover_State.REVERTED];
    expect((await deploy('--adopt=app')).err).toMatch(/^waiting for .*\nswarmctl: it has failed: no such table\n/);
    expect(assigned).toEqual(['app_pg on beta']);
  });

  it('never returns to that image once the user has released it', async () => {
    const images = [{ service: 'db', written: DB.image, image: RUNNING }];
    await world.store.update((tx) =>
      adoptedProjects.put(tx, random, create(AdoptedProjectSchema, { stack: 'shop', images })),
    );
    const seen = [];
    for (const more of [{}, {}, { pull_policy: 'always' }, {}]) {
      write({ ...DB, ...more });
      await deploy('--replace-running');
      seen.push(spec()?.image);
    }
    expect(seen).toEqual([RUNNING, RUNNING, `postgres:15@${NEWEST}`, `postgres:15@${NEWEST}`]);
  });

  it('names the differences, and no value of a variable', async () => {
    const variables = Object.fromEntries(
      ['SAME', 'OTHER', 'GONE', 'BLANK', 'PATH'].map((name) => [name, digestOfValue('x')]),
    );
    runs({ variables, imageVariables: ['PATH'], ports: [{ address: '127.0.0.1', mapping: '5432:5432/tcp' }] });
    compare = async (request) => {
      expect(containerOfSpec(request.replacements['c0']?.task)).toMatchObject({ env: [], args: ['-c', 'a=b'] });
      return { differences: [{ containerId: 'c0', text: 'command changes' }] };
    };
    write({ ...DB, command: ['-c', 'a=b'], environment: { SAME: 'x', OTHER: 'sesame', BLANK: '', NEW: 'sesame' } });
    const { err, out } = await world.run('stack deploy shop --plan --adopt=app');
    expect(err.match(/(?<=^ {2}db: ).*/gm)).toEqual([
      'emptied variables: BLANK',
      'removed variables: GONE',
      'added variables: NEW',
      'changed variables: OTHER',
      'ports: 127.0.0.1:5432:5432/tcp -> none',
      'command changes',
    ]);
    expect(err + out).not.toContain('sesame');
  });

  it('says what it has not compared if the node cannot', async () => {
    runs();
    compare = () => Promise.reject(new SwarmError(Code.FAILED_PRECONDITION, 'no engine'));
    const { err } = await deploy('--adopt=app');
    expect(err).toContain('warning: only images, variables, ports and replicas were compared: no engine');
    expect(err).not.toContain('the same images');
  });

  it('asks for every file that Compose has used, and for a name if a later change leaves one out', async () => {
    runs({ composeFiles: [{ path: '/srv/app/compose.yaml' }, { path: '/srv/app/compose.prod.yaml' }] });
    const flags = '--file compose.yaml --file compose.prod.yaml';
    const refused = await deploy('--adopt=app --file compose.yaml');
    expect(refused.err).toMatch(/Compose has used \/srv\/app\/compose.prod.yaml on beta, .* deploy with --file .*prod/);
    expect([refused.code, assigned]).toEqual([1, []]);
    expect(await deploy(`--adopt=app ${flags}`)).toMatchObject({ code: 0 });
    await rememberAdopted({ composeFiles: ['/srv/app/compose.yaml', '/srv/app/compose.prod.yaml'] });
    expect((await deploy(`${flags} --plan`)).err).not.toContain('--file');
    const release = (more: string) => deploy(`--replace-running ${more}`);
    expect(await release(flags)).toMatchObject({ code: 0 });
    expect((await deploy('--file compose.yaml --plan')).err).not.toContain('leaves out');
    write({ ...DB, environment: { MODE: 'development' } });
    const { code, err } = await release('--file compose.yaml');
    expect([code, err]).toEqual([1, expect.stringMatching(/leaves out .*compose.prod.yaml[^]*to keep them/)]);
    expect(await release(`--file compose.yaml --lose ${printedIds(err)}`)).toMatchObject({ code: 0 });
    write(DB);
    expect(await release('--file compose.yaml')).toMatchObject({ code: 0 });
  });

  it('keeps the names of the containers, also in later deployments', async () => {
    const aliases = () => world.service().spec?.task?.networks.map((one) => one.aliases);
    runs();
    write({ ...DB, networks: { default: null, back: { aliases: ['pg'] } } });
    await deploy('--adopt=app');
    const wanted = [
      ['pg', 'app-db-1', 'db'],
      ['app-db-1', 'db'],
    ];
    expect(aliases()).toEqual(wanted);
    await rememberAdopted({ aliases: [{ service: 'db', name: 'app-db-1' }] });
    expect(await deploy('--replace-running')).toMatchObject({ code: 0 });
    expect(aliases()).toEqual(wanted);
  });

  it.each([
    ['by its digest if the registry has it', [RUNNING], `app:1@${RUNNING}`, []],
    ['by its id, on its node, if not', [], RUNNING, ['node.id==beta']],
  ])('keeps an image that has lost its tag and digest %s', async (_, digests, image, constraints) => {
    olderDigests = digests;
    runs({ image: 'app:1', imageDigests: [], hasTagMoved: true }, [], { mounts: [] });
    write({ image: 'app:1' });
    expect(await deploy('--adopt=app')).toMatchObject({ code: 0 });
    expect([spec()?.image, world.service().spec?.task?.placement?.constraints]).toEqual([image, constraints]);
  });

  it('says that the files which it kept were on a node that has left, and in no backup', async () => {
    await rememberAdopted({ nodeId: 'gone', binds: [{ written: '/etc/a.ini', source: '/srv/app/a.ini' }] });
    write({
      ...DB,
      volumes: [...DB.volumes, { type: 'bind', source: '/etc/a.ini', target: '/a.ini', read_only: true }],
    });
    expect((await deploy()).err).toMatch(/has left the swarm, .* a copy of \/srv\/app\/a.ini: .* from: here/);
    const annotations = { name: 'job', labels: { [BACKUP_OF_LABEL]: 'shop_pg', [CRON_LABEL]: '@daily' } };
    const task = world.service().spec?.task;
    await world.put('service', create(ServiceSchema, { id: 'job', spec: { annotations, task } }));
    expect((await world.run('data backup --stack shop --detach')).err).toContain('only the server has /srv/app/a.ini');
  });

  it.each([true, false])("sends a secret's file only if the server has the same: %s", async (isSame) => {
    const target = '/run/secrets/key';
    const fileDigests = { [target]: (isSame && digestOfFiles(() => [KEY])) || 'other' };
    runs({ fileDigests }, [{ type: 'bind', source: '/srv/app/key', target, readOnly: true }]);
    write({ ...DB, secrets: [{ source: 'key' }] }, { secrets: { key: { name: 'shop_key', file: '/home/key' } } });
    expect(await deploy('--adopt=app')).toMatchObject({ code: 0 });
    expect([spec()?.secrets.length, mounts()?.includes(`/srv/app/key:${target}`)]).toEqual([Number(isSame), !isSame]);
  });

  it.each<[string, string, () => unknown]>([
    ['', 'without --adopt; if it has another name there, choose --adopt=app (/srv/app on beta)', () => runs()],
    ['', 'one of a, b, c, d', () => ['c', 'a', 'd', 'b'].map((project) => runs({}, [], { project }))],
    ['=app', 'beta could not be asked (it is down)', () => (nodes.beta = { unanswered: 'it is down' })],
    ['=app', 'or --adopt=app@gamma', () => (runs(), (nodes.gamma = nodes.beta))],
    ['=app', 'its service cron is not in these files', () => runs({}, [], { service: 'cron' })],
    ['=app', 'app-db-1 may have data outside its volumes', () => runs({ ownFiles: { isListUnknown: true } })],
    ['=app', 'it is from docker compose run', () => runs({}, [], { isOneOff: true })],
    [
      '=app',
      'the containers have app_pg and other_pg for it',
      () => {
        runs();
        runs({}, [], { service: 'copy', mounts: [{ type: 'volume', source: 'other_pg', target: DATA }] });
        write(DB, { services: { db: DB, copy: DB } });
      },
    ],
    ['=app', 'these files do not mount app_pg', () => (runs(), write({ image: DB.image, deploy: { replicas: 2 } }))],
    ['=app', 'writes to /mnt/wal at /wal', () => runs({}, [{ type: 'bind', source: '/mnt/wal', target: '/wal' }])],
    [
      '=app',
      'no node can run shop_db',
      () => (runs(), write({ ...DB, deploy: { placement: { constraints: ['node.hostname==gamma'] } } })),
    ],
    [
      '=app',
      'create guest again, with --network shop_default',
      () => (runs(), (nodes.beta.networks = [{ name: 'app_default', project: 'app', containers: ['guest'] }])),
    ],
  ])('refuses --adopt%s before any change: %s', async (value, text, arrange) => {
    arrange();
    expect(await deploy(`--adopt${value}`)).toMatchObject({ code: 1, err: expect.stringContaining(text) });
    expect(assigned).toEqual([]);
  });
});

describe("the server's files", () => {
  const fileOf = (path: string, text: string) => ({ ...KEY, path, size: text.length, read: () => Buffer.from(text) });
  const digestOf = (files: (typeof KEY)[]) => digestOfFiles(() => files) ?? '';
  const MOUNT = { type: 'bind', source: '/home/web', target: '/web', bind: { create_host_path: true } };
  const READING = { ...DB, volumes: [...DB.volumes, { ...MOUNT, read_only: true }] };
  const from = (value: string, path = './web') => ({ 'x-swarmkit-folders': { [path]: { from: value } } });
  const told = async (flags = '') => (await deploy(`--file compose.yaml ${flags}`)).err.replaceAll(/\s+/g, ' ');

  /** The container reads a folder that has the same files as the checkout's. */
  function readsSame(...files: (typeof KEY)[]): void {
    trees = { '/home/web': files };
    const mount = { type: 'bind', source: '/srv/app/web', target: '/web', readOnly: true };
    runs({ fileDigests: { '/web': digestOf(files) } }, [mount]);
    write(READING);
  }

  it('stay in use for a folder with only placeholders', async () => {
    readsSame(fileOf('.gitkeep', ''));
    expect(await told('--adopt=app')).toContain('./web: nothing is sent, because the services keep what beta has');
    expect(mounts()).toContain('/srv/app/web:/web');
  });

  it('stay in use for a folder to which a service of another profile writes', async () => {
    readsSame(fileOf('index.html', 'hello'));
    allProfiles = { services: { db: READING, renew: { image: 'certbot', volumes: [MOUNT] } } };
    await told('--adopt=app');
    expect(mounts()).toContain('/srv/app/web:/web');
  });

  it('stay in use if Compose cannot say what the other profiles write', async () => {
    readsSame(fileOf('index.html', 'hello'));
    allProfiles = undefined;
    await told('--adopt=app');
    expect(mounts()).toContain('/srv/app/web:/web');
  });

  it('are otherwise copied, and the plan says how later changes can still arrive', async () => {
    readsSame(fileOf('index.html', 'hello'));
    expect(await told('--adopt=app --plan')).toMatch(/no longer arrive: .*{ .\/web: { from: \/srv\/app\/web } }/);
    write(READING, from('/srv/app/web'));
    expect(await told('--adopt=app')).not.toMatch(/no longer arrive|no effect/);
    expect(mounts()).toContain('/srv/app/web:/web');
  });

  it("get the same note and remedy if they are a secret's file", async () => {
    const target = '/run/secrets/key';
    const mount = { type: 'bind', source: '/srv/app/key', target, readOnly: true };
    runs({ fileDigests: { [target]: digestOf([KEY]) } }, [mount]);
    const service = { ...DB, secrets: [{ source: 'key' }] };
    const secrets = { key: { name: 'shop_key', file: '/home/key' } };
    write(service, { secrets });
    expect(await told('--adopt=app --plan')).toContain('./key: the stack gets a copy');
    write(service, { secrets, ...from('/srv/app/key', './key') });
    await told('--adopt=app');
    expect([spec()?.secrets, mounts()]).toEqual([[], expect.arrayContaining([`/srv/app/key:${target}`])]);
  });

  it('refuse later deployments only if the checkout has changed its own', async () => {
    const [nodeDigest = '', checkoutDigest = ''] = ['server', 'checkout'].map((text) => digestOf([fileOf('', text)]));
    await rememberAdopted({ binds: [{ written: './web', source: '/srv/app/web', nodeDigest, checkoutDigest }] });
    write(READING);
    expect(await told()).not.toContain('./web');
    for (const text of ['server', 'checkout']) {
      trees = { '/home/web': [fileOf('', text)] };
      expect(await told('--plan')).not.toContain('./web');
    }
    trees = { '/home/web': [fileOf('', 'edited')] };
    expect(await told('--replace-running')).toMatch(/web has changed since the adoption.*nothing was changed.*--lose/);
    write(READING, from('/srv/app/web'));
    expect(await told('--plan')).not.toContain('./web');
  });

  describe('that a deployed service reads in place', () => {
    const idOf = (text: string) => hashesOfFiles(() => [fileOf('', text)])?.get('') ?? '';

    beforeEach(async () => {
      await rememberAdopted({});
      write(READING, from('/srv/app/web'));
      await told();
      expect(mounts()).toContain('/srv/app/web:/web');
      write(READING);
      trees = { '/home/web': [fileOf('rates', 'edited')] };
      committed = [idOf('first')];
    });

    it.each(['edited', 'first'])('are replaced by the checkout if it knows their content: %s', async (text) => {
      onNode = { fileHashes: { '/srv/app/web/rates': idOf(text) } };
      await told('--replace-running');
      expect(mounts()).not.toContain('/srv/app/web:/web');
    });

    it('are replaced only as a named loss if cron has rewritten them', async () => {
      onNode = { fileHashes: { '/srv/app/web/rates': idOf('by cron') } };
      const refusal = await told('--replace-running');
      expect(refusal).toMatch(/beta has other content in \/srv\/app\/web\/rates.*mount \/srv\/app\/web instead/);
      expect(mounts()).toContain('/srv/app/web:/web');
      await told(`--replace-running --lose ${printedIds(refusal)}`);
      expect(mounts()).not.toContain('/srv/app/web:/web');
    });

    it('stay while the node cannot tell, unless the file chooses the checkout', async () => {
      onNode = { problem: 'node beta has not answered' };
      expect(await told('--replace-running')).toMatch(/cannot be compared \(node beta has not answered\).*--lose/);
      write(READING, from('here'));
      await told('--replace-running');
      expect(mounts()).not.toContain('/srv/app/web:/web');
    });
  });

  it.each([
    [[], false],
    [['/run/secrets/key'], true],
  ])("refuse the adoption if a password's file was edited since the start: %j", async (editedTargets, isRefused) => {
    const target = '/run/secrets/key';
    const variables = { POSTGRES_PASSWORD_FILE: digestOfValue(target) };
    runs({ variables, editedTargets }, [{ type: 'bind', source: '/srv/app/key', target, readOnly: true }]);
    const service = { ...DB, environment: { POSTGRES_PASSWORD_FILE: target }, secrets: [{ source: 'key' }] };
    write(service, { secrets: { key: { name: 'shop_key', file: '/home/key' } } });
    expect(/key on beta was edited after app-db-1 started.*--lose/.test(await told('--adopt=app'))).toBe(isRefused);
  });

  it('are not replaced by an empty folder if the checkout lacks them', async () => {
    await rememberAdopted({ binds: [{ written: './web', source: '/srv/app/web' }] });
    write(READING, from('here'));
    expect(await told()).toContain('x-swarmkit-folders../web.from: this checkout lacks it');
  });

  it('do not count as left behind if Compose has copied them in from a config', async () => {
    runs({ writtenDirectories: ['/etc', '/srv'], writtenFiles: ['/etc/app.ini', '/srv/db'], ownFiles: {} });
    const configs = { ini: { name: 'shop_ini', content: 'a' } };
    write({ ...DB, configs: [{ source: 'ini', target: '/etc/app.ini' }] }, { configs });
    expect(await told('--adopt=app --plan')).toContain('the stack starts without its files in /srv ');
  });
});

it('refuses a stack with stored variables under a leader that cannot hand them over', async () => {
  await world.store.update((tx) => putVariables(tx, random, 'shop', [variableOf('.env', 'A', 'b')]));
  expect(await deploy()).toMatchObject({ code: 1, err: expect.stringContaining('cannot read the stored variables') });
  world.extraServices = [...world.extraServices, variablesService({ store: world.store, random })];
  expect(await deploy()).toMatchObject({ code: 0 });
});

describe('a deployment of some services', () => {
  const app = (image: string) => ({
    services: {
      migrate: { image },
      web: { image, depends_on: { migrate: { condition: 'service_completed_successfully' } } },
    },
  });

  it('names those for which they would wait for ever', async () => {
    project = app('app:1');
    expect((await deploy('wbe')).err).toContain('choose among migrate, web');
    expect((await deploy('web --prune')).code).toBe(2);
    expect((await deploy('web')).err).toContain('name the service migrate too, because shop_web depends on it');
    await deploy();
    expect(await deploy('web --plan')).toMatchObject({ code: 0 });
    project = app(`app@${RUNNING}`);
    expect((await deploy('web --plan')).err).toContain('only after this job has run with the new image');
    expect(await deploy('web migrate --plan')).toMatchObject({ code: 0 });
  });

  it('warns of a new value that only some of its services would get', async () => {
    const withName = (name: string) => ({
      services: {
        web: { image: 'app:1', environment: { QUEUE: name } },
        worker: { image: 'app:1', command: ['work', `--queue=${name}`] },
        other: { image: 'app:1' },
      },
    });
    project = withName('first');
    await deploy();
    project = withName('second');
    const { code, err } = await deploy('web --plan');
    expect([code, err.match(/warning: .*QUEUE.*/g)]).toEqual([
      0,
      ['warning: shop_web gets the new QUEUE, but shop_worker does not: name the service worker too'],
    ]);
    expect((await deploy('web worker --plan')).err).not.toContain('QUEUE');
  });

  it('gives no other service a new secret', async () => {
    const service = { image: 'app:1', secrets: [{ source: 'key' }] };
    project = { services: { a: service, b: service }, secrets: { key: { name: 'shop_key', file: '/p/key' } } };
    await deploy();
    world.terminal.readFile = async () => Buffer.from('other');
    expect((await deploy('a --plan')).err).toContain('name the service b too, because it would get the new data');
  });
});
